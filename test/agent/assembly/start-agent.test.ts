/** Tests a real agent through its HTTP API. */
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import test from "ava";
import { openOnPort } from "../../../src/api/http/open-on-port.ts";
import { startAgent } from "../../../src/agent/assembly/start-agent.ts";
import { identify, isRunning } from "../../../src/agent/containers/host/process-identity.ts";
import { isTerminal } from "../../../src/core/model/task-state.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { telemetryOff } from "../../../src/telemetry/off.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Refusal_Kind as Kind } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { ExecutorInfo, ExecutorInfo_Type as ExecutorType, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentMaster, launchOrder, type Order } from "../../agent/agent-master.ts";
import { eventually } from "../../support/time/eventually.ts";

const EXECUTOR = fileURLToPath(new URL("../../support/echo-executor.ts", import.meta.url));
const telemetry = telemetryOff(createLogger({ service: "a", role: "agent", name: "a", level: "silent" }));

test("an agent reports its HTTP port to masters, and serves a task's actual resource usage there", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-agent-"));
  t.teardown(() => rm(directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 }));
  await using master = await AgentMaster.listen();
  const [httpPort] = (await freePorts(1)) as [number];
  const options = {
    masters: [master.address],
    ip: "127.0.0.1",
    listen: "127.0.0.1",
    port: 0,
    httpPort,
    resources: "cpus:4;mem:1024",
    controlGroup: undefined,
  };
  await using agent = await startAgent({ ...options, workDirectory: join(directory, "1") }, { telemetry });
  t.is(agent.httpPort, httpPort);
  const session = await master.greeted();
  t.is((await session.adopt(5)).info!.port, httpPort);
  const launchId = "0123456789abcdef0123456789abcdef";
  session.say(launchOrder(launchId, "echo hello; until [ -e end ]; do sleep 0.05; done"));
  session.acknowledge(await session.update(TaskState.TASK_RUNNING));

  const get = async (path: string) => (await fetch(`http://127.0.0.1:${httpPort}${path}`)).json();
  const [{ statistics }] = (await get("/monitor/statistics")) as [
    { statistics: { processes: number; mem_rss_bytes: number; cpus_user_time_secs: number } },
  ];
  t.true(statistics.processes >= 1 && statistics.mem_rss_bytes > 0 && statistics.cpus_user_time_secs >= 0);
  const [[sandbox]] = Object.entries((await get("/files/debug")) as object) as [[string, string]];
  await eventually("its output", async () => ((await get(`/files/read?path=${sandbox}/stdout&offset=0`)) as { data: string }).data === "hello\n");
  await t.throwsAsync(startAgent({ ...options, workDirectory: join(directory, "2") }, { telemetry }), { code: "unavailable", message: /HTTP API/ });

  session.say({ $case: "kill", value: { launchId, graceMs: 0 } });
  await session.update(TaskState.TASK_KILLED);
});

test("a server falls back to a free port if its port is in use, unless the port is fixed", async (t) => {
  const recorder = new TelemetryRecorder();
  const inUse = Object.assign(new Error("no"), { cause: { code: "EADDRINUSE" } });
  const open = async ({ port }: { readonly port: number }) => {
    if (port === 5051) throw inUse;
    return { port: 7, close: () => {} };
  };
  const listen = { host: "127.0.0.1", port: 5051 };
  t.is((await openOnPort({ listen, isPortFixed: false }, open, recorder.log)).port, 7);
  t.is(await t.throwsAsync(openOnPort({ listen, isPortFixed: true }, open, recorder.log)), inUse);
});

test("an agent reuses its previous HTTP port, because its executors reconnect there", async (t) => {
  const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-agent-"));
  t.teardown(() => rm(workDirectory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 }));
  const options = { masters: ["127.0.0.1:1"], ip: "127.0.0.1", listen: "127.0.0.1", port: 0, controlGroup: undefined, workDirectory };
  const [chosen] = await freePorts(1);
  await writeFile(join(workDirectory, "http-port"), `${chosen}\n`);
  for (const _start of [1, 2]) {
    await using agent = await startAgent(options, { telemetry });
    t.is(agent.httpPort, chosen);
  }
  // Another program occupies the port.
  const other = createServer().listen(chosen, "127.0.0.1");
  await once(other, "listening");
  t.teardown(() => other.close());
  await using moved = await startAgent(options, { telemetry });
  t.not(moved.httpPort, chosen);
  t.is(await readFile(join(workDirectory, "http-port"), "utf8"), `${moved.httpPort}\n`);
});

test("Mesos 13.4: the container of a group's executor can be waited for, and killed with all of its tasks", async (t) => {
  const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-agent-"));
  t.teardown(() => rm(workDirectory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 }));
  await using master = await AgentMaster.listen();
  const options = { masters: [master.address], ip: "127.0.0.1", listen: "127.0.0.1", port: 0, controlGroup: undefined, workDirectory };
  await using agent = await startAgent(options, { telemetry });
  const session = await master.greeted();
  await session.adopt(5);
  const [pod, first, second] = ["e", "1", "2"].map((digit) => digit.repeat(32)) as [string, string, string];
  const executor = ExecutorInfo.fromPartial({ executorId: { value: "pod" }, type: ExecutorType.DEFAULT });
  const launch = (launchId: string, taskId?: string): Order => {
    const { $case, value } = launchOrder(launchId, "exec sleep 1000") as Extract<Order, { $case: "launch" }>;
    const isExecutor = taskId === undefined;
    const task = {
      ...value.task!,
      taskId: isExecutor ? undefined : { value: taskId },
      command: isExecutor ? undefined : value.task!.command,
      executor,
    };
    return { $case, value: { ...value, task, ...(!isExecutor && { runId: pod, group: { id: first, size: 2 } }) } };
  };
  session.say(launch(pod), launch(first, "a"), launch(second, "b"));
  for (const _task of [first, second])
    await session.heard.next(
      ({ body }) => body?.$case === "update" && body.value.launchId !== pod && body.value.status?.state === TaskState.TASK_RUNNING,
    );
  const call = async (type: string, more = {}): Promise<readonly [number, string]> => {
    const body = JSON.stringify({ type, [type.toLowerCase()]: { container_id: { value: pod }, ...more } });
    const headers = {
      "Content-Type": "application/json",
      ...(type.startsWith("ATTACH") && { Accept: "application/recordio", "Message-Accept": "application/json" }),
    };
    const response = await fetch(`http://127.0.0.1:${agent.httpPort}/api/v1`, { method: "POST", headers, body });
    return [response.status, await response.text()];
  };
  t.deepEqual(await call("ATTACH_CONTAINER_OUTPUT"), [500, "I/O switchboard server was disabled for this container"]);
  const inside = { container_id: { value: "in", parent: { value: pod } }, command: { value: "true" } };
  t.is((await call("LAUNCH_NESTED_CONTAINER", inside))[0], 400);
  const waiting = call("WAIT_CONTAINER");
  t.deepEqual(await call("KILL_CONTAINER"), [200, ""]);
  const ended = '{"type":"WAIT_CONTAINER","wait_container":{"exit_status":0}}';
  t.deepEqual(await waiting, [200, ended]);
  t.deepEqual(await call("WAIT_CONTAINER"), [200, ended]);
  t.is((await call("KILL_CONTAINER"))[0], 404);
});

test("the Mesos metrics report fetches and the size of the fetcher cache", async (t) => {
  const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-agent-"));
  t.teardown(() => rm(workDirectory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 }));
  await writeFile(join(workDirectory, "text"), "12345");
  const options = { masters: ["127.0.0.1:1"], ip: "127.0.0.1", listen: "127.0.0.1", port: 0, controlGroup: undefined, workDirectory };
  await using agent = await startAgent(options, { telemetry });
  const url = `http://127.0.0.1:${agent.httpPort}`;
  for (const name of ["text", "none"]) {
    const command = { value: "true", uris: [{ value: join(workDirectory, name), cache: true }] };
    const body = JSON.stringify({ type: "LAUNCH_CONTAINER", launch_container: { container_id: { value: name }, command } });
    const response = await fetch(`${url}/api/v1`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
    t.is(response.status, name === "text" ? 200 : 400);
  }
  const metrics = (await (await fetch(`${url}/metrics/snapshot`)).json()) as Record<string, number>;
  t.true(metrics["slave/recovery_time_secs"]! > 0);
  t.like(metrics, {
    "gc/path_removals_failed": 0,
    "containerizer/docker/image_pull_ms/count": 0,
    "containerizer/fetcher/task_fetches_succeeded": 1,
    "containerizer/fetcher/task_fetches_failed": 1,
    "containerizer/fetcher/cache_size_total_bytes": 2 * 1024 ** 3,
    "containerizer/fetcher/cache_size_used_bytes": 5,
  });
});

test("an executor connects through the agent's Unix socket when the agent's IP address is unreachable", async (t) => {
  const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-agent-"));
  t.teardown(() => rm(workDirectory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 }));
  await using master = await AgentMaster.listen();
  // Nothing listens on the IP address that the executor is given.
  const options = { masters: [master.address], ip: "127.0.0.9", listen: "127.0.0.1", advertiseHost: "127.0.0.1", port: 0, controlGroup: undefined };
  await using _agent = await startAgent({ ...options, workDirectory, executorSocket: join(workDirectory, "agent.sock") }, { telemetry });
  const session = await master.greeted();
  await session.adopt(5);
  const [run, task] = ["e", "1"].map((digit) => digit.repeat(32)) as [string, string];
  const executor = ExecutorInfo.fromPartial({
    executorId: { value: "e" },
    type: ExecutorType.CUSTOM,
    command: { value: `exec ${process.execPath} ${EXECUTOR}` },
  });
  for (const launchId of [run, task]) {
    const { $case, value } = launchOrder(launchId, "") as Extract<Order, { $case: "launch" }>;
    const taskId = launchId === run ? undefined : { value: "t" };
    session.say({
      $case,
      value: { ...value, task: { ...value.task!, taskId, command: undefined, executor }, ...(taskId && { runId: run, agentTerm: 0 }) },
    });
  }
  const started = await session.update(TaskState.TASK_RUNNING);
  t.is(started.launchId, run);
  session.acknowledge(started);
  // The agent repeats an update until it is acknowledged, so the next one can still be the executor's.
  const running = await session.heard.next(({ body }) => body?.$case === "update" && body.value.launchId === task);
  t.is(running.body.value.status.state, TaskState.TASK_RUNNING);
  session.say({ $case: "kill", value: { launchId: run, graceMs: 5_000 } });
  await session.heard.next(({ body }) => body?.$case === "update" && body.value.launchId === run && isTerminal(body.value.status!.state!));
});

test("an agent that is marked gone also kills the containers that operators launched on it", async (t) => {
  const workDirectory = await mkdtemp(join(tmpdir(), "mesarch-agent-"));
  t.teardown(() => rm(workDirectory, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 }));
  await using master = await AgentMaster.listen();
  const options = { masters: [master.address], ip: "127.0.0.1", listen: "127.0.0.1", port: 0, controlGroup: undefined, workDirectory };
  await using agent = await startAgent(options, { telemetry });
  const session = await master.greeted();
  await session.adopt(5);
  const launch = { container_id: { value: "alone" }, command: { value: `echo $$ > ${workDirectory}/pid; exec sleep 1000` } };
  const response = await fetch(`http://127.0.0.1:${agent.httpPort}/api/v1`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ type: "LAUNCH_CONTAINER", launch_container: launch }),
  });
  t.is(response.status, 200);
  const pid = await eventually("its process", async () => identify(Number(await readFile(join(workDirectory, "pid"), "utf8"))));
  session.say({ $case: "refusal", value: { kind: Kind.KIND_GONE, reason: "by an operator", retryMs: 0 } });
  await agent.done;
  t.is(agent.left?.reason, "gone");
  t.false(isRunning(pid));
});
