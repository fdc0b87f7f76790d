/** One caller cannot use up the memory that a server has for requests. */
import { gzipSync } from "node:zlib";
import test, { type ExecutionContext } from "ava";
import { ExecutorSessions } from "../../../src/api/agent/executor-sessions.ts";
import { openAgentHttp } from "../../../src/api/http/agent-server.ts";
import type { Exchange } from "../../../src/api/http/exchange.ts";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { STRANGER } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/executor/executor.ts";
import { rawRequest, RawClient } from "./raw-client.ts";

const common = { listen: { host: "127.0.0.1", port: 0 }, hostname: "localhost", log: new TelemetryRecorder().log };

async function serve(t: ExecutionContext): Promise<number> {
  const handle = async (exchange: Exchange): Promise<void> => exchange.answer(200, String((await exchange.body()).length));
  const { port, close } = await openHttpServer({
    ...common,
    daemon: "master",
    routes: [{ path: "/length", handle }],
    security: { callerOf: ({ authorization = "" }) => ({ kind: "framework", principal: authorization }) },
  });
  t.teardown(close);
  return port;
}

/** Announces the largest body, and returns the server's first status. */
async function announce(t: ExecutionContext, port: number, path: string, headers: string): Promise<string> {
  const client = new RawClient(port);
  t.teardown(() => client[Symbol.dispose]());
  client.send(
    `POST ${path} HTTP/1.1\r\n${headers}Content-Type: application/json\r\nExpect: 100-continue\r\nContent-Length: ${limits.callBytes}\r\n\r\n`,
  );
  return (await client.until("\r\n\r\n")).split(" ")[1]!;
}

test("13.17 held bodies count against their principal on all its connections, and so do decompressed ones", async (t) => {
  const port = await serve(t);
  const statuses: string[] = [];
  for (let i = 0; i < 3; i += 1) statuses.push(await announce(t, port, "/length", "Authorization: greedy\r\n"));
  t.deepEqual(statuses, ["100", "100", "503"]);
  const body = gzipSync(Buffer.alloc(60_000_000));
  const send = (principal: string): Promise<string> =>
    rawRequest(port, "POST /length", `Authorization: ${principal}\r\nContent-Encoding: gzip\r\nContent-Length: ${body.length}\r\n`, body);
  t.regex(await send("greedy"), /^HTTP\/1.1 503 [^]*its share of memory/);
  for (let i = 0; i < 3; i += 1) t.regex(await send("modest"), /^HTTP\/1.1 200 [^]*60000000$/);
  t.regex(await rawRequest(port, "POST /length", "Authorization: greedy\r\nContent-Length: 2\r\n", "{}"), /^HTTP\/1.1 200 /);
});

test("13.12 the executor endpoint refuses a caller without a token before its body is sent", async (t) => {
  const executors = new ExecutorSessions(
    () => t.fail(),
    () => {},
  );
  const { port, close } = await openAgentHttp({
    ...common,
    security: { callerOf: () => STRANGER },
    facts: () => undefined,
    executors: () => executors,
  });
  t.teardown(close);
  t.is(await announce(t, port, "/api/v1/executor", ""), "401");
});

test("a call for an executor that is not known yet never reaches the agent's machine", async (t) => {
  const executors = new ExecutorSessions(
    () => t.fail(),
    () => {},
  );
  const call = Call.fromPartial({
    type: Call_Type.MESSAGE,
    frameworkId: { value: "f" },
    executorId: { value: "e" },
    message: { data: Buffer.from("x") },
  });
  t.like(await executors.call(call, { caller: { kind: "executor", principal: "other" }, isLocal: true }), {
    code: 400,
    message: "Executor cannot be found",
  });
  t.like(await executors.call(call, { caller: STRANGER, isLocal: true }), { code: 401 });
});

test("a page of the same site but another origin cannot read JSONP with the user's credentials", async (t) => {
  const port = await serve(t);
  const load = (site: string): Promise<string> =>
    rawRequest(port, "GET /length?jsonp=f", `Authorization: ads\r\nSec-Fetch-Dest: script\r\nSec-Fetch-Site: ${site}\r\n`);
  t.regex(await load("same-site"), /^HTTP\/1.1 403 /);
  t.regex(await load("same-origin"), /^HTTP\/1.1 200 /);
});
