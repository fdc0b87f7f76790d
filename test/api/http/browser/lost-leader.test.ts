/** A standby's relay of the JSON API, against a mock leader on loopback that fails after it has received a command. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import test, { type ExecutionContext } from "ava";
import { OperatorEndpoint } from "../../../../src/api/http/browser/operator-endpoint.ts";
import { Relay } from "../../../../src/api/http/relay.ts";
import { openHttpServer } from "../../../../src/api/http/server.ts";
import { OPERATOR_PATH } from "../../../../src/core/model/browser/browser-api.ts";
import { TelemetryRecorder } from "../../../../src/telemetry/recorder.ts";
import { MesarchError } from "../../../../src/util/base/errors.ts";

const ORIGIN = "http://127.0.0.1:1";

/** `fail` gets the leader's connection, and a function that tells the standby of the next leader. */
async function stepDown(t: ExecutionContext, fail: (socket: Socket, supersede: () => void) => void): Promise<Response> {
  const watcher = Promise.withResolvers<{ send(view: object): void }>();
  const supersede = (): void => void watcher.promise.then((sink) => sink.send({ epoch: { generation: 1, revision: 2 } }));
  const leader = createServer((socket) => socket.on("error", () => {}).once("data", () => fail(socket, supersede)));
  await once(leader.listen(0, "127.0.0.1"), "listening");
  const services: any = {
    operators: { call: () => Promise.reject(new MesarchError("no_leader", "this master is not the leader")) },
    views: {
      view: { leading: false },
      leader: { epoch: { generation: 1, revision: 1 }, http: { ip: "127.0.0.1", port: (leader.address() as AddressInfo).port } },
      watch: (sink: any) => (watcher.resolve(sink), () => {}),
    },
  };
  const endpoint = new OperatorEndpoint(new Relay());
  const standby = await openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    daemon: "master",
    log: new TelemetryRecorder().log,
    allowsOrigin: (origin) => origin === ORIGIN,
    routes: [{ path: OPERATOR_PATH, forBrowsers: true, handle: (exchange) => endpoint.handle(exchange, services) }],
  });
  t.teardown(() => (standby.close(), void leader.close()));
  const headers = { "Content-Type": "application/json", Origin: ORIGIN };
  return fetch(`http://127.0.0.1:${standby.port}${OPERATOR_PATH}/stepDown`, { method: "POST", headers, body: "{}" });
}

const failures: Record<string, Parameters<typeof stepDown>[1]> = {
  exits: (socket) => socket.end(),
  "resets the connection": (socket) => socket.resetAndDestroy(),
  "hangs and is replaced": (_socket, supersede) => supersede(),
};

for (const [name, fail] of Object.entries(failures)) {
  test(`a browser gets a response, and so does not repeat its command, if the leader ${name}`, async (t) => {
    const response = await stepDown(t, fail);
    t.deepEqual([response.status, response.headers.get("access-control-allow-origin")], [503, ORIGIN]);
    t.deepEqual(await response.json(), { code: "unavailable", message: "the leader did not respond; the call may have taken effect" });
  });
}

test("nothing is appended to a response that the leader has begun", async (t) => {
  const response = await stepDown(t, (socket) => socket.end("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{"));
  t.is(await response.text(), "{");
});
