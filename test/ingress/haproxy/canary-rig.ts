/**
 * A release on the simulated machine, whose requests pass a real HAProxy. Time is simulated: each step sends the requests of five seconds,
 * waits until each has its response or is held by its instance, and reports HAProxy's counts.
 */
import { hash } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import { backendId } from "../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { readTrafficReport } from "../../../src/frameworks/services/features/usage/read-reports.ts";
import { World } from "../../frameworks/services/features/canary/world.ts";
import { LOOPBACK, openRig, service } from "./rig.ts";

const STEP_MS = 5_000;
const PARALLEL_REQUESTS = 10;
const UPGRADE = { connection: "upgrade", upgrade: "echo" };

/** The ingress refuses the ids of the simulated machine. */
const hexId = (taskId) => hash("md5", taskId);

/**
 * `versions` has a function for each command. It gets the request, the response, and `hold(ms)`, which responds after that simulated time.
 * `paths` are requested in a fixed random order.
 * The client gives up on a request that is held for ever, `/order` is a write, and `/socket` is an upgrade that stays open.
 */
export async function openRelease(t, { versions, rate, paths = ["/"], isGrpc = false }) {
  const rig = await openRig(t);
  const routes = [{ host: "web.test", ...(isGrpc && { protocol: "grpc" }) }];
  const world = new World({ instances: 2, routes, canary: { seconds: 10, maxErrorRate: 0.02 } });
  /** By task id. */
  const instances = new Map();
  /** By the number of the request. */
  const sent = new Map();
  const held = new Set();
  let session;
  t.teardown(() => {
    session?.destroy();
    for (const { close } of [...sent.values(), ...instances.values()]) close();
  });

  async function startInstance(taskId) {
    const sockets = new Set();
    const server = (isGrpc ? http2 : http).createServer((request, response) => {
      const client = sent.get(request.headers["x-number"]);
      versions[world.commandOf(taskId)](request.resume(), response, (ms) => {
        if (ms === Infinity) client.close();
        else if (client.at + ms <= world.now + STEP_MS) return response.end();
        else held.add({ until: client.at + ms, response, client, taskId });
        client.settle();
      });
    });
    server.on("connection", (socket) => sockets.add(socket.on("error", () => {}).on("close", () => sockets.delete(socket))));
    server.on("upgrade", (_, socket) => socket.write("HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n"));
    await once(server.listen(0, LOOPBACK), "listening");
    const close = () => [server.close(), ...sockets.values().map((socket) => socket.destroy())];
    instances.set(taskId, { close, backend: { id: hexId(taskId), address: LOOPBACK, port: server.address().port } });
  }

  /** Sets `client.settled`, which resolves when the client's request has a response, has failed, or is held. */
  function expect(client) {
    ({ promise: client.settled, resolve: client.settle } = Promise.withResolvers());
    return client.settled;
  }

  function send(at) {
    const number = String(sent.size);
    const path = paths[hash("md5", number, "buffer").readUInt16BE() % paths.length];
    const headers = { "x-number": number, host: "web.test", ...(path === "/socket" && UPGRADE) };
    const request = isGrpc
      ? session.request({ ":method": "POST", ":path": path, ":authority": "web.test", "content-type": "application/grpc", "x-number": number })
      : http.request({ host: LOOPBACK, port: rig.options.httpPort, path, headers, agent: false, method: path === "/order" ? "POST" : "GET" });
    const client = { at, close: () => request.destroy() };
    sent.set(number, client);
    request.on("response", (response) => [(isGrpc ? request : response).resume().on("error", () => {}), client.settle()]);
    request.on("upgrade", (_, socket) => [socket.on("error", () => {}), client.settle()]);
    request.on("error", () => client.settle()).end();
    return expect(client);
  }

  async function step() {
    const ready = world.machine.queries.readyInstances("/web").map(({ taskId }) => taskId);
    for (const taskId of ready) if (!instances.has(taskId)) await startInstance(taskId);
    const [pool] = service(["web.test"], ...ready.map((taskId) => instances.get(taskId).backend)).pools;
    await rig.apply({ "/web": { pools: [{ ...pool, httpRoutes: [{ ...pool.httpRoutes[0], ...(isGrpc && { h2c: true }) }] }] } });
    if (isGrpc) session ??= http2.connect(`http://${LOOPBACK}:${rig.options.httpPort}`).on("error", () => {});
    for (const each of held) {
      if (each.until > world.now + STEP_MS) continue;
      held.delete(each);
      await Promise.all([expect(each.client), each.response.end()]);
    }
    const times = Array.from({ length: (rate * STEP_MS) / 1_000 }, (_, index) => world.now + (1_000 * (index + 0.5)) / rate).values();
    await Promise.all(
      Array.from({ length: Math.min(rate, PARALLEL_REQUESTS) }, async () => {
        for (const at of times) await send(at);
      }),
    );
    const body = Buffer.from(JSON.stringify({ host: "a", services: [], instances: await rig.ingress.instanceTotals(new Set(["/web"])) }));
    const { epoch, totals } = readTrafficReport({ method: "POST", body }).instances;
    world.measured = { epoch, totals: ready.map((taskId) => ({ ...totals.find(({ id }) => id === hexId(taskId)), id: backendId(taskId) })) };
    world.pass(STEP_MS);
  }

  return {
    world,
    /** Passes this time, or less if `isDone` returns true. */
    async pass(ms, isDone = () => false) {
      for (const end = world.now + ms; world.now < end && !isDone();) await step();
    },
    /** The requests that the canary holds are dropped, and its port refuses connections until the ingress has learned of the loss. */
    async loseCanary() {
      const { taskId, agentId } = world.instances().find((each) => world.commandOf(each.taskId) === "new");
      const dropped = [...held].filter((each) => each.taskId === taskId && held.delete(each));
      await Promise.all([...dropped.map(({ client }) => expect(client)), instances.get(taskId).close()]);
      await step();
      world.cutOff(agentId);
    },
  };
}
