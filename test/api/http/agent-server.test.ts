/** The agent's HTTP endpoints that report on the agent and its tasks. */
import { exec } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { type AgentFacts, AgentOperator } from "../../../src/api/agent/agent-operator.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { MesosReport } from "../../../src/agent/reporting/mesos-report.ts";
import { SandboxPaths } from "../../../src/agent/reporting/sandbox-paths.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { AttachedFiles } from "../../../src/api/host/attached-files.ts";
import { openAgentHttp } from "../../../src/api/http/agent-server.ts";
import type { Containers } from "../../../src/core/interfaces/containers.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Call, Call_Type as CallType, Response } from "../../../src/wire/gen/mesos/v1/agent/agent.ts";
import { ExecutorInfo_Type as ExecutorType, Image_Type as ImageType } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, launchId, RUNNING, exited } from "../../core/agent/agent-world.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

interface Framework {
  readonly id: string;
  readonly executors: readonly Executor[];
  readonly completed_executors: readonly Executor[];
}

interface Executor {
  readonly directory: string;
  readonly tasks: readonly object[];
  readonly queued_tasks: readonly object[];
  readonly completed_tasks: readonly object[];
}

interface State {
  readonly frameworks: readonly Framework[];
  readonly completed_frameworks: readonly Framework[];
}

async function serve(t: ExecutionContext) {
  const world = AgentWorld.started();
  const link = world.confirmed();
  const directory = mkdtempSync(join(tmpdir(), "mesarch-agent-http-"));
  const sandbox = (run: string): string => join(directory, "sandboxes", run);
  const known = () => report.sandboxes();
  const sandboxes = new SandboxPaths({ workDirectory: directory, agentId: () => world.machine.state.identity.agentId, sandbox, known });
  const usage: Containers["usage"] = async (runs) => new Map(runs.map((run) => [run, { cpusUserTimeSecs: 1.5, memRssBytes: 4096n }]));
  const report: MesosReport = new MesosReport({
    state: world.machine.state,
    containers: { usage } as Containers,
    clock: new ManualClock(),
    telemetry: new TelemetryRecorder(),
    own: {
      flags: [{ name: "work_dir", value: directory }],
      files: new AttachedFiles(sandboxes),
      build: { buildTime: 5 },
      logFile: undefined,
      sandboxes,
      sandboxKeepMs: 5_000,
    },
    leader: () => "[::1]:6050",
  });
  world.onWrite = (write) => report.decided(write);
  const { log } = new TelemetryRecorder();
  const { port, close } = await openAgentHttp({ listen: { host: "127.0.0.1", port: 0 }, hostname: "127.0.0.1", log, facts: () => report });
  t.teardown(() => {
    close();
    rmSync(directory, { recursive: true });
  });
  const get = (path: string): Promise<globalThis.Response> => fetch(`http://127.0.0.1:${port}${path}`);
  return {
    port,
    world,
    link,
    get,
    json: async <T = object>(path: string): Promise<T> => (await get(path)).json() as Promise<T>,
    post: (body: string | Uint8Array<ArrayBuffer>, type = "application/json") =>
      fetch(`http://127.0.0.1:${port}/slave(1)/api/v1`, { method: "POST", body, headers: { "Content-Type": type, Accept: type } }),
    write(run: number, file: string, text: string | Uint8Array): void {
      mkdirSync(sandbox(launchId(run)), { recursive: true });
      writeFileSync(join(sandbox(launchId(run)), file), text);
    },
  };
}

test("Mesos 14.3: /state has its members in the order of Mesos, and lists a finished task as completed", async (t) => {
  const { json, link, world } = await serve(t);
  const before = await json<State>("/slave%281%29/state");
  t.deepEqual(Object.keys(before), [
    ...["version", "build_time", "start_time", "id", "pid", "hostname", "capabilities", "resources", "reserved_resources", "unreserved_resources"],
    ...["reserved_resources_full", "unreserved_resources_full", "reserved_resources_allocated", "unreserved_resources_allocated"],
    ...["resource_providers", "attributes", "master_hostname", "flags", "frameworks", "completed_frameworks"],
  ]);
  t.like(before, {
    id: "agent-1",
    pid: "slave(1)@10.0.0.1:5051",
    master_hostname: "::1",
    resources: { cpus: 4, gpus: 0, mem: 1024, disk: 0, ports: "[1000-1009]" },
    frameworks: [],
  });
  link.launch(1);
  world.run(1, RUNNING);
  link.acknowledge(world.update());
  world.run(1, exited(0));
  link.acknowledge(world.update());
  const after = await json<State>("/state");
  t.deepEqual([after.frameworks.length, after.completed_frameworks.length], [0, 1]);
  const [executor] = after.completed_frameworks[0]!.completed_executors;
  t.like(executor, { id: "task-1", source: "task-1", container: launchId(1), resources: { cpus: 0 }, tasks: [], queued_tasks: [] });
  t.like(executor!.completed_tasks[0], { id: "task-1", state: "TASK_FINISHED", slave_id: "agent-1" });
});

test("Mesos 13: a command task has the same executor as in Mesos, and moves from queued to launched to completed", async (t) => {
  const { json, link, world } = await serve(t);
  const executor = async () => (await json<State>("/state")).frameworks[0]!.executors[0]!;
  link.launch(1, { command: "sleep 1000; echo done", resources: "cpus:1;ports:[1000-1001]" });
  t.like(await executor(), {
    id: "task-1",
    name: "Command Executor (Task: task-1) (Command: sh -c 'sleep 1000; ...')",
    source: "task-1",
    container: launchId(1),
    resources: { cpus: 1, ports: "[1000-1001]" },
    role: "*",
  });
  t.like((await executor()).queued_tasks[0], { id: "task-1", command: { value: "sleep 1000; echo done" } });
  world.run(1, RUNNING);
  const [running] = (await executor()).tasks;
  t.like(running, { id: "task-1", framework_id: "framework-1", executor_id: "", state: "TASK_RUNNING", role: "*" });
  t.like((running as { statuses: object[] }).statuses[0], { state: "TASK_RUNNING", container_status: { container_id: { value: launchId(1) } } });
  world.run(1, exited(1));
  t.like((await executor()).completed_tasks[0], { state: "TASK_FAILED" });
});

test("Mesos 14.2: /containers and /monitor/statistics report running containers and their usage", async (t) => {
  const { json, get, link, world } = await serve(t);
  t.deepEqual([await json("/containers"), await json("/monitor/statistics")], [[], []]);
  link.launch(1, { resources: "cpus:1;mem:32", task: { limits: { cpus: { value: Infinity } } } });
  link.launch(2);
  world.run(1, RUNNING);
  world.run(2, exited(0));
  const names = { framework_id: "framework-1", executor_id: "task-1", source: "task-1" };
  const statistics = { cpus_user_time_secs: 1.5, cpus_limit: 4, cpus_soft_limit: 1, mem_limit_bytes: 33_554_432, mem_rss_bytes: 4096 };
  const [container, ...others] = await json<object[]>("/containers");
  t.like(container, { ...names, container_id: launchId(1), statistics, status: { executor_pid: 4711 } });
  t.deepEqual(others, []);
  t.like((await json<object[]>("/monitor/statistics"))[0], { ...names, statistics });
  t.is((await json<object[]>(`/containers?container_id=${launchId(1)}`)).length, 1);
  t.is((await json<object[]>("/containers?framework_id=other")).length, 0);
  t.is((await get("/containers?executor_id=task-1")).status, 400);
});

test("Mesos 14.1: sandbox files can be listed, read in parts and downloaded under the directory that /state reports", async (t) => {
  const { json, get, link, world, write } = await serve(t);
  link.launch(1);
  world.run(1, RUNNING);
  write(1, "stdout", "hello, w\u00f6rld");
  write(1, 'big "file"', Buffer.alloc(300_000, "x"));
  const { directory } = (await json<State>("/state")).frameworks[0]!.executors[0]!;
  for (const sandbox of [directory, "/frameworks/framework-1/executors/task-1/runs/latest"]) {
    const files = await json<{ path: string; mode: string; size: number }[]>(`/files/browse?path=${sandbox}`);
    t.deepEqual(
      files.map(({ path }) => path),
      [`${sandbox}/big "file"`, `${sandbox}/stdout`],
    );
    t.like(files[1], { mode: "-rw-r--r--", size: 13, nlink: 1 });
    const read = (query: string) => json(`/files/read?path=${sandbox}/stdout${query}`);
    t.deepEqual(await read(""), { data: "", offset: 13 });
    t.deepEqual(await read("&offset=-1&length=-1"), { data: "", offset: 13 });
    t.deepEqual(await read("&offset=7"), { data: "w\u00f6rld", offset: 7 });
    // An incomplete UTF-8 character is left for the next read.
    t.deepEqual(await read("&offset=7&length=2"), { data: "w", offset: 7 });
  }
  const big = await get(`/files/download?path=${directory}/big%20%22file%22`);
  t.is((await big.arrayBuffer()).byteLength, 300_000);
  t.is(big.headers.get("content-disposition"), "attachment; filename=\"big _file_\"; filename*=UTF-8''big%20%22file%22");
  const statuses = [
    "/files/read",
    "/files/read?path=/etc/passwd",
    `/files/read?path=${directory}/../x`,
    `/files/read?path=${directory}/stdout&offset=x`,
  ].map(async (path) => (await get(path)).status);
  t.deepEqual(await Promise.all(statuses), [400, 404, 404, 400]);
});

test("Mesos 13: a recovering agent passes /health and rejects /state", async (t) => {
  const { log } = new TelemetryRecorder();
  const { port, close } = await openAgentHttp({ listen: { host: "127.0.0.1", port: 0 }, hostname: "127.0.0.1", log, facts: () => undefined });
  t.teardown(close);
  const responses = await Promise.all(["/health", "/state"].map((path) => fetch(`http://127.0.0.1:${port}${path}`)));
  t.deepEqual([responses[0]!.status, responses[1]!.status, await responses[1]!.text()], [200, 503, "Agent has not finished recovery"]);
});

test("jsonp accepts only a function name", async (t) => {
  const { get } = await serve(t);
  const response = await get("/files/debug?jsonp=angular.callbacks._0");
  t.deepEqual([response.headers.get("content-type"), await response.text()], ["text/javascript", "angular.callbacks._0({});"]);
  for (const name of ["alert(1)", "a;b", "a..b", "1a", "", "a%0A", "a".repeat(300)]) t.is((await get(`/version?jsonp=${name}`)).status, 400, name);
});

test("Mesos 13.2: the operator API works with JSON and with protobuf", async (t) => {
  const { post, link, world } = await serve(t);
  link.launch(1);
  world.run(1, RUNNING);
  const call = async (type: keyof typeof CallType) => {
    const json = await post(JSON.stringify({ type, get_metrics: {} }));
    return [json.status, await json.text()] as const;
  };
  t.deepEqual(await call("GET_HEALTH"), [200, '{"type":"GET_HEALTH","get_health":{"healthy":true}}']);
  const [, tasks] = await call("GET_TASKS");
  t.like(JSON.parse(tasks), {
    get_tasks: { pending_tasks: [], queued_tasks: [], launched_tasks: [{ state: "TASK_RUNNING" }], terminated_tasks: [], completed_tasks: [] },
  });
  for (const type of ["GET_FLAGS", "GET_VERSION", "GET_METRICS", "GET_LOGGING_LEVEL", "GET_STATE", "GET_CONTAINERS", "GET_FRAMEWORKS"] as const)
    t.is((await call(type))[0], 200, type);
  for (const type of ["GET_EXECUTORS", "GET_AGENT", "GET_OPERATIONS", "GET_RESOURCE_PROVIDERS"] as const) t.is((await call(type))[0], 200, type);
  t.deepEqual(await call("PRUNE_IMAGES"), [501, "This agent keeps no container images"]);
  t.regex((await call("READ_FILE"))[1], /Expecting 'read_file' to be present/);
  const bytes = Uint8Array.from(Call.encode({ type: CallType.GET_EXECUTORS }).finish());
  const response = Response.decode(new Uint8Array(await (await post(bytes, "application/x-protobuf")).arrayBuffer()));
  t.like(response.getExecutors?.executors[0]?.executorInfo, { executorId: { value: "task-1" }, source: "task-1" });
});

test("PRUNE_IMAGES removes unused images, except the excluded ones", async (t) => {
  const pruned: (readonly string[])[] = [];
  const prune = async (excluded: readonly string[]): Promise<void> => {
    if (excluded.includes("?")) throw new MesarchError("invalid", "no image");
    pruned.push(excluded);
  };
  const operator = new AgentOperator({ images: { prune } } as unknown as AgentFacts);
  const call = (...names: string[]) => {
    const excludedImages = names.map((name) => ({ type: ImageType.DOCKER, docker: { name } }));
    return operator.call({ type: CallType.PRUNE_IMAGES, pruneImages: { excludedImages } }, new AbortController().signal);
  };
  t.like(await call("app:1", "other"), { code: 200 });
  t.like(await call("?"), { code: 400 });
  t.deepEqual(pruned, [["app:1", "other"]]);
});

test("metrics have their Mesos names and correct values", async (t) => {
  const { json, link, world } = await serve(t);
  for (const n of [1, 2, 3]) link.launch(n);
  world.run(1, RUNNING);
  world.run(2, exited(1));
  t.like(await json("/metrics/snapshot"), {
    "slave/registered": 1,
    "slave/frameworks_active": 1,
    "slave/tasks_running": 1,
    "slave/tasks_staging": 1,
    "slave/tasks_failed": 1,
    "slave/executors_running": 1,
    "slave/executors_terminated": 1,
    "slave/cpus_total": 4,
    "slave/cpus_used": 2,
    "slave/cpus_percent": 0.5,
    "slave/executor_directory_max_allowed_age_secs": 5,
  });
});

test("Mesos 14.2: the usage of the default executor is the sum of its tasks' usage", async (t) => {
  const { json, link, world } = await serve(t);
  const executor = { executorId: { value: "pod" }, type: ExecutorType.DEFAULT, resources: [] };
  link.launch(9, { task: { taskId: undefined, command: undefined, executor } });
  for (const n of [1, 2]) link.launch(n, { run: 9, group: { id: launchId(1), size: 2 }, task: { executor } });
  for (const n of [1, 2]) world.run(n, RUNNING);
  const [pod, ...others] = await json<object[]>("/monitor/statistics");
  t.like(pod, { executor_id: "pod", statistics: { cpus_user_time_secs: 3, mem_rss_bytes: 8192 } });
  t.deepEqual(others, []);
});

test("metrics count executors and their tasks separately", async (t) => {
  const { json, link, world } = await serve(t);
  const command = { value: "./run", uris: [], arguments: [] };
  const executor = { executorId: { value: "e" }, type: ExecutorType.CUSTOM, command, resources: [] };
  link.launch(9, { task: { taskId: undefined, command: undefined, executor } });
  for (const n of [1, 2]) link.launch(n, { run: 9, task: { command: undefined, executor } });
  world.run(9, RUNNING);
  world.run(9, exited(1));
  t.like(await json("/metrics/snapshot"), { "slave/tasks_failed": 2, "slave/executors_terminated": 1, "slave/executors_running": 0 });
  const pod = { executorId: { value: "pod" }, type: ExecutorType.DEFAULT, resources: [] };
  link.launch(8, { resources: "cpus:0.1", task: { taskId: undefined, command: undefined, executor: pod } });
  const group = { id: launchId(3), size: 2 };
  for (const n of [3, 4]) link.launch(n, { run: 8, group, task: { executor: pod } });
  for (const n of [3, 4]) world.run(n, RUNNING);
  t.like(await json("/metrics/snapshot"), { "slave/tasks_running": 2, "slave/executors_running": 1 });
});

test("/metrics serves the Prometheus text format, and unknown subpaths return 404", async (t) => {
  const { get } = await serve(t);
  const page = await get("/metrics");
  t.is(page.headers.get("Content-Type"), "text/plain; version=0.0.4; charset=utf-8");
  t.is(await page.text(), "mesarch_measurements 0\n");
  t.is((await get("/metrics/snap")).status, 404);
});

const Curl = { missing: missingProgram("curl") };

test.skipIf(Curl.missing)("the examples in the manual work as written", async (t) => {
  const { port } = await serve(t);
  const examples = readFileSync("docs/mesos/compatibility.md", "utf8").match(/^curl .*localhost:5051.*$/gm)!;
  t.true(examples.length > 5);
  for (const example of examples) {
    const { stdout } = await promisify(exec)(example.replace("curl ", "curl -sf ").replace(":5051", `:${port}`));
    t.notThrows(() => JSON.parse(stdout), example);
  }
});
