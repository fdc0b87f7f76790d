/** The calls that a Mesos executor sends to its agent, and the responses (Mesos 11). */
import test, { type ExecutionContext } from "ava";
import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, rename, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { AgentAuthorities } from "../../../../src/agent/sandboxes/agent-authorities.ts";
import { prepareSocketPath } from "../../../../src/agent/checkpoint/socket-path.ts";
import { ExecutorSessions } from "../../../../src/api/agent/executor-sessions.ts";
import { executorKey } from "../../../../src/core/agent/state.ts";
import type { Input } from "../../../../src/core/agent/input.ts";
import { openAgentHttp, openExecutorSocket } from "../../../../src/api/http/agent-server.ts";
import type { HttpServer } from "../../../../src/api/http/server.ts";
import type { Authority } from "../../../../src/security/authority.ts";
import { isTrustedAsAgent } from "../../../../src/security/trusted-as-agent.ts";
import { ExecutorTokens } from "../../../../src/security/executor-tokens.ts";
import { ANONYMOUS, STRANGER } from "../../../../src/core/model/access/caller.ts";
import type { ServerSecurity, TlsMaterial } from "../../../../src/core/interfaces/server-security.ts";
import { TelemetryRecorder } from "../../../../src/telemetry/recorder.ts";
import { connectExecutor, TaskState } from "../../../../src/sdk/index.ts";
import { AgentWorld, launchId, RUNNING } from "../../../core/agent/agent-world.ts";
import { eventually } from "../../../support/time/eventually.ts";
import { issueCertificate, newAuthority } from "../../../support/issue-certificate.ts";
import { rawRequest, RawClient } from "../raw-client.ts";

const PATH = "POST /api/v1/executor";
const IDS = { executor_id: { value: "e" }, framework_id: { value: "framework-1" } };
const UUID = Buffer.alloc(16, 7).toString("base64");
const JSON_FORM = "Content-Type: application/json\r\nAccept: application/json\r\n";

/** An agent with a running executor and a task for it. */
async function serve(
  t: ExecutionContext,
  security?: ServerSecurity,
  givesTokens = false,
): Promise<{ world: AgentWorld; port: number; openSocket: (path: string) => Promise<HttpServer>; shutDown: () => void; stop: () => void }> {
  const world = new AgentWorld();
  world.givesTokens = givesTokens;
  world.restart();
  const link = world.confirmed();
  const executor = { executorId: { value: "e" }, type: 2, command: { value: "run", uris: [], arguments: [] }, resources: [] };
  link.launch(9, { task: { taskId: undefined, command: undefined, executor } });
  link.launch(1, { run: 9, task: { command: undefined, executor } });
  world.run(9, RUNNING);
  const forwardOutputs = (act: () => void): void => {
    world.outputs = [];
    act();
    for (const output of world.outputs)
      if (output.kind === "toExecutor" || output.kind === "closeExecutor" || output.kind === "executorReply") sessions.say(output);
  };
  const step = (input: Input): boolean => {
    forwardOutputs(() => world.step(input));
    return true;
  };
  const sessions = new ExecutorSessions(
    step,
    step,
    (executorCall) => {
      const run = world.machine.state.executors.get(executorKey(executorCall.frameworkId?.value, executorCall.executorId?.value));
      return run && { id: run.id, hasToken: run.executor?.accepted.hasToken === true };
    },
    () => !givesTokens,
  );
  const { log } = new TelemetryRecorder();
  const listen = { host: "127.0.0.1", port: 0 };
  const executors = (): ExecutorSessions => sessions;
  const { port, close } = await openAgentHttp({ listen, hostname: "127.0.0.1", log, security, facts: () => undefined, executors });
  t.teardown(close);
  return {
    world,
    port,
    openSocket: (path) => prepareSocketPath(path).then(() => openExecutorSocket(path, { log, security, executors })),
    stop: () => sessions.end(),
    shutDown: () => forwardOutputs(() => link.kill(9, 5_000)),
  };
}

/** The security settings of an agent that requires authentication. */
function requiringAuthentication(tokens: ExecutorTokens): ServerSecurity {
  return {
    callerOf: ({ authorization }) =>
      tokens.grantOf(authorization) ?? (authorization === "operator" ? { principal: "o", kind: "operator" } : STRANGER),
  };
}

function call(port: number, body: object | string, headers = JSON_FORM): Promise<string> {
  const text = typeof body === "string" ? body : JSON.stringify({ ...IDS, ...body });
  return rawRequest(port, PATH, `${headers}Content-Length: ${Buffer.byteLength(text)}\r\n`, text);
}

function subscribe(port: number, more: object = {}): RawClient {
  const client = new RawClient(port);
  const body = JSON.stringify({ ...IDS, type: "SUBSCRIBE", subscribe: more });
  client.send(`${PATH} HTTP/1.1\r\nHost: 127.0.0.1\r\n${JSON_FORM}Content-Length: ${body.length}\r\n\r\n${body}`);
  return client;
}

const update = { type: "UPDATE", update: { status: { task_id: { value: "task-1" }, state: "TASK_RUNNING", source: "SOURCE_EXECUTOR", uuid: UUID } } };

test("an agent that stops closes the connection of a subscription without the last chunk", async (t) => {
  const { port, stop } = await serve(t);
  using client = subscribe(port);
  const events = await client.until(/"type":"LAUNCH".*\r\n$/);
  stop();
  t.is(await client.end(), events);
});

test("Mesos 11.2 SUBSCRIBED names the executor, its framework, the agent and the container, and queued events follow", async (t) => {
  const { port } = await serve(t);
  using client = subscribe(port);
  const text = await client.until('"type":"LAUNCH"');
  t.regex(text, /^HTTP\/1\.1 200 OK\r\n[^]*Transfer-Encoding: chunked\r\n[^]*Content-Type: application\/json\r\n/);
  const [subscribed, launch] = text
    .split(/\r\n[0-9a-f]+\r\n/)
    .slice(1)
    .map((chunk) => JSON.parse(chunk.slice(chunk.indexOf("{"), chunk.lastIndexOf("}") + 1)) as Record<string, object>);
  t.like(subscribed!["subscribed"], {
    executor_info: { executor_id: { value: "e" } },
    framework_info: { id: { value: "framework-1" } },
    agent_info: { hostname: "host-1" },
  });
  t.like(launch!["launch"], { task: { task_id: { value: "task-1" } } });
});

test("Mesos 11.1 an update is accepted once it is stored, and acknowledged on the stream", async (t) => {
  const { world, port } = await serve(t);
  t.regex(await call(port, update), /^HTTP\/1\.1 403 [^]*Executor is not subscribed$/);
  using client = subscribe(port);
  await client.until("LAUNCH");
  t.regex(await call(port, update), /^HTTP\/1\.1 202 /);
  await client.until('"ACKNOWLEDGED"');
  t.true(world.journal.length > 0);
  t.true(client.text.includes(UUID));
});

test("Mesos 11.1 calls on one connection take effect in order, including large ones", async (t) => {
  const { world, port } = await serve(t);
  using client = subscribe(port);
  await client.until("LAUNCH");
  using caller = new RawClient(port);
  const requests = ["TASK_RUNNING", "TASK_FINISHED"].map((state, i) => {
    const data = Buffer.alloc(i === 0 ? 100_000 : 0).toString("base64");
    const status = { ...update.update.status, state, data, uuid: Buffer.alloc(16, i).toString("base64") };
    const body = JSON.stringify({ ...IDS, type: "UPDATE", update: { status } });
    return `${PATH} HTTP/1.1\r\nHost: 127.0.0.1\r\n${JSON_FORM}Content-Length: ${body.length}\r\n\r\n${body}`;
  });
  // Pipeline the calls, as libmesos does.
  caller.send(requests.join(""));
  await caller.until(/ 202 [^]* 202 /);
  const { updates } = world.machine.state.tasks.get(launchId(1))!;
  t.deepEqual(
    updates.map(({ status }) => status!.state),
    [TaskState.TASK_RUNNING, TaskState.TASK_FINISHED],
  );
});

test("Mesos 11.2 an executor can subscribe with an unacknowledged update that was rejected earlier", async (t) => {
  const { world, port } = await serve(t);
  const { source, ...unsigned } = update.update.status;
  t.regex(await call(port, { ...update, update: { status: unsigned } }), /^HTTP\/1\.1 400 /);
  const statuses = [{ ...unsigned, uuid: undefined }, { ...unsigned, state: "TASK_STAGING" }, unsigned];
  using client = subscribe(port, { unacknowledged_tasks: [], unacknowledged_updates: statuses.map((status) => ({ status })) });
  t.regex(await client.until('"ACKNOWLEDGED"'), /^HTTP\/1\.1 200 /);
  t.like(world.machine.state.tasks.get(launchId(1))!.updates, { length: 1, 0: { status: { state: TaskState.TASK_RUNNING } } });
  t.is(source, "SOURCE_EXECUTOR");
});

test("an executor can still send updates after SHUTDOWN, and does not block once it is disposed", async (t) => {
  const { world, port, shutDown } = await serve(t);
  const env = { MESOS_AGENT_ENDPOINT: `127.0.0.1:${port}`, MESOS_FRAMEWORK_ID: "framework-1", MESOS_EXECUTOR_ID: "e", MESOS_CHECKPOINT: "1" };
  const session = await connectExecutor({ env });
  shutDown();
  const types: string[] = [];
  for await (const { type } of session.events) types.push(type);
  t.deepEqual(types, ["launch", "shutdown"]);
  await session.update("task-1", TaskState.TASK_KILLED);
  t.is(world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!.status!.state, TaskState.TASK_KILLED);
  await session[Symbol.asyncDispose]();
  await session.update("task-1", TaskState.TASK_FAILED);
});

test("Mesos 15.1 an executor must present the token of its own container, and no other caller can act for it", async (t) => {
  const tokens = new ExecutorTokens(Buffer.alloc(32, 1));
  const { port, world } = await serve(t, requiringAuthentication(tokens), true);
  const status = async (authorization: string, body: object = update): Promise<string> => {
    const headers = authorization === "" ? JSON_FORM : `${JSON_FORM}Authorization: ${authorization}\r\n`;
    return (await call(port, body, headers)).slice(9, 12);
  };
  const claims = { fid: "framework-1", eid: "e", cid: launchId(9) };
  const own = tokens.tokenOf(claims);
  t.deepEqual(JSON.parse(Buffer.from(own.split(".")[1]!, "base64url").toString()), claims);
  const subscribing = { type: "SUBSCRIBE", subscribe: {} };
  for (const [credentials, expected] of [
    ["", "401"],
    ["operator", "403"],
    [`Bearer ${tokens.tokenOf({ ...claims, cid: launchId(8) })}`, "403"],
    [`Bearer ${new ExecutorTokens(Buffer.alloc(32, 2)).tokenOf(claims)}`, "401"],
    [`Bearer ${own.slice(0, -2)}`, "401"],
  ] as const) {
    t.is(await status(credentials), expected, credentials);
    t.is(await status(credentials, subscribing), expected, credentials);
  }
  const env = { MESOS_AGENT_ENDPOINT: `127.0.0.1:${port}`, MESOS_FRAMEWORK_ID: "framework-1", MESOS_EXECUTOR_ID: "e" };
  await t.throwsAsync(connectExecutor({ env }), { message: /must authenticate with the token/ });
  await using session = await connectExecutor({ env: { ...env, MESOS_EXECUTOR_AUTHENTICATION_TOKEN: own } });
  await session.update("task-1", TaskState.TASK_RUNNING);
  t.is(world.machine.state.tasks.get(launchId(1))!.updates.at(-1)!.status!.state, TaskState.TASK_RUNNING);
});

test("an executor uses TLS if the agent has a certificate, and adapts when the agent changes its CA or disables TLS", async (t) => {
  const sandbox = await mkdtemp(join(tmpdir(), "mesarch-sandbox-"));
  t.teardown(() => rm(sandbox, { recursive: true }));
  const certificate = (by?: Authority): Promise<TlsMaterial> => issueCertificate({ kind: "agent", principal: "a" }, Date.now(), by);
  let material: TlsMaterial | undefined = await certificate();
  const tls = {
    material: () => material,
    get isOptional() {
      return material === undefined;
    },
  };
  const { port } = await serve(t, { callerOf: () => ANONYMOUS, tls });
  const clock = new ManualClock();
  const isKnownBy = (ca: string): Promise<boolean> => isTrustedAsAgent({ host: "127.0.0.1", port }, ca);
  const onProblem = (_: string, error: unknown): void => t.fail(String(error));
  const authorities = new AgentAuthorities({ material: () => material, isKnownBy, sandboxes: () => [sandbox], clock, onProblem });
  const plain = { MESOS_AGENT_ENDPOINT: `127.0.0.1:${port}`, MESOS_FRAMEWORK_ID: "framework-1", MESOS_EXECUTOR_ID: "e" };
  const env = { ...plain, MESOS_SANDBOX: sandbox, MESOS_CHECKPOINT: "1", MESOS_SUBSCRIPTION_BACKOFF_MAX: "10ms" };
  await authorities.install(sandbox);
  await t.throwsAsync(connectExecutor({ env: plain }), { message: /takes HTTPS only/ });
  {
    await using session = await connectExecutor({ env });
    await session.update("task-1", TaskState.TASK_RUNNING);
  }

  const ending = new AbortController();
  const refreshing = t.throwsAsync(authorities.keepCurrent(ending.signal), { name: "AbortError" });
  for (const next of [await certificate(await newAuthority()), undefined]) {
    await eventually("the next poll to be scheduled", () => clock.nextDue() !== undefined);
    material = next;
    const connecting = connectExecutor({ env });
    clock.advance(60_000);
    await using session = await connecting;
    await session.update("task-1", TaskState.TASK_RUNNING);
  }
  ending.abort();
  await refreshing;
});

test("an executor reaches its agent over a Unix socket regardless of the port, also after the agent was killed", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-socket-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const path = join(directory, "run", "agent.sock");
  const { openSocket } = await serve(t, requiringAuthentication(await ExecutorTokens.open(join(directory, "key"), true)));
  // Create a stale socket file, like the one that a killed agent leaves.
  const left = spawnSync(process.execPath, [
    "-e",
    "require('net').createServer().listen(process.argv[1], () => process.kill(process.pid, 'SIGKILL'))",
    join(directory, "left"),
  ]);
  t.is(left.signal, "SIGKILL");
  await mkdir(dirname(path));
  await rename(join(directory, "left"), path);
  const socket = await openSocket(path);
  t.teardown(() => socket.close());
  t.is((await stat(path)).mode & 0o777, 0o666, "tasks run as many users");
  await t.throwsAsync(openSocket(path), { message: /EADDRINUSE/ });
  const env = {
    MESOS_AGENT_ENDPOINT: "127.0.0.1:1",
    MESOS_DOMAIN_SOCKET: path,
    MESOS_FRAMEWORK_ID: "framework-1",
    MESOS_EXECUTOR_ID: "e",
    MESOS_CHECKPOINT: "1",
    MESOS_SUBSCRIPTION_BACKOFF_MAX: "10ms",
  };
  await using session = await connectExecutor({ env });
  await session.update("task-1", TaskState.TASK_RUNNING);
  socket.close();
  const again = await openSocket(path);
  t.teardown(() => again.close());
  await session.update("task-1", TaskState.TASK_FINISHED);
  await t.throwsAsync(openSocket(join(directory, "key")), { message: /EADDRINUSE/ }, "a file that is not a socket is not replaced");
});

test("an executor that was started before tokens were enabled keeps working without one", async (t) => {
  const { port } = await serve(t, requiringAuthentication(new ExecutorTokens(Buffer.alloc(32, 1))));
  const env = { MESOS_AGENT_ENDPOINT: `127.0.0.1:${port}`, MESOS_FRAMEWORK_ID: "framework-1", MESOS_EXECUTOR_ID: "e" };
  await using session = await connectExecutor({ env });
  await session.update("task-1", TaskState.TASK_RUNNING);
  t.is((await call(port, update, `${JSON_FORM}Authorization: operator\r\n`)).slice(9, 12), "403");
});

test("Mesos 11.1 invalid calls are rejected with the right status codes", async (t) => {
  const { port } = await serve(t);
  const status = async (response: Promise<string>): Promise<string> => (await response).slice(9, 12);
  t.is(await status(rawRequest(port, "GET /api/v1/executor")), "405");
  t.is(await status(call(port, update, "")), "400");
  t.is(await status(call(port, update, "Content-Type: text/plain\r\n")), "415");
  t.is(await status(call(port, "{")), "400");
  t.is(await status(call(port, { type: "SUBSCRIBE" })), "400");
  t.is(await status(call(port, { type: "SUBSCRIBE", subscribe: {} }, "Content-Type: application/json\r\nAccept: text/html\r\n")), "406");
  t.is(await status(call(port, { ...update, executor_id: { value: "other" } })), "400");
  t.is(await status(call(port, { type: "HEARTBEAT", executor_id: { value: "other" } })), "202");
  const wrong = (more: object): object => ({ type: "UPDATE", update: { status: { ...update.update.status, ...more } } });
  for (const more of [
    { uuid: undefined },
    { uuid: "AAAA" },
    { source: "SOURCE_AGENT" },
    { state: "TASK_STAGING" },
    { executor_id: { value: "x" } },
  ]) {
    t.is(await status(call(port, wrong(more))), "400", JSON.stringify(more));
  }
});
