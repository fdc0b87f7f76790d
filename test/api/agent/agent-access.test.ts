/** Tests an agent's authorization over HTTP and gRPC. A task belongs to the principal of its framework. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { credentials, Metadata } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { MesosReport } from "../../../src/agent/reporting/mesos-report.ts";
import { SandboxPaths } from "../../../src/agent/reporting/sandbox-paths.ts";
import { AgentAccess } from "../../../src/api/agent/agent-access.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { Policy } from "../../../src/core/authorization/policy.ts";
import { AttachedFiles } from "../../../src/api/host/attached-files.ts";
import { openAgentDoor } from "../../../src/api/grpc/agent-operator-door.ts";
import { openAgentHttp } from "../../../src/api/http/agent-server.ts";
import { readGrant, STRANGER } from "../../../src/core/model/access/caller.ts";
import type { Containers } from "../../../src/core/interfaces/containers.ts";
import type { ServerSecurity } from "../../../src/core/interfaces/server-security.ts";
import type { LaunchedContainers } from "../../../src/core/interfaces/launched-containers.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { AgentOperatorServiceClient } from "../../../src/wire/gen/mesarch/v1/agent_operator.ts";
import { encodeRecord } from "../../../src/wire/recordio.ts";
import { AgentWorld, launchId, RUNNING } from "../../core/agent/agent-world.ts";

/** The caller states its own grant in the Authorization header. */
const security: ServerSecurity = { callerOf: ({ authorization }) => readGrant(`mesarch:${authorization}`) ?? STRANGER };
const [ADS, WEB, VIEWER, OPERATOR, ADMIN] = ["framework/ads", "framework/web", "viewer/v?role=ads", "operator/o", "admin/a"];
const AGENT = "agent/x";
const EXECUTOR = `executor/${launchId(1)}`;

async function* nothing(): AsyncGenerator<never, void> {}

/** Starts an agent with task 1 of `ads` and task 2 of `web`. Each task contains an operator's shell that runs as root. */
async function serve(t: ExecutionContext, policy: Policy = {}) {
  const world = new AgentWorld();
  world.resources += ";disk(ads):64;disk(web):32";
  world.restart();
  const link = world.confirmed();
  const directory = mkdtempSync(join(tmpdir(), "mesarch-agent-access-"));
  const sandbox = (run: string): string => join(directory, "sandboxes", run);
  const sandboxes = new SandboxPaths({ workDirectory: directory, agentId: () => "agent-1", sandbox, known: () => report.sandboxes() });
  const files = new AttachedFiles(sandboxes);
  const logFile = join(directory, "agent.log");
  writeFileSync(logFile, "of the agent");
  files.attach("/slave/log", logFile);
  const actions: string[] = [];
  const launched = {
    launch: async ({ name }) => actions.push(`launch ${name}`) > 0,
    wait: async () => ({ exitStatus: 0 }),
    kill: async (name) => actions.push(`kill ${name}`) > 0,
    remove: async () => {},
    session: async () => nothing(),
    output: async () => nothing(),
    input: async () => ({ isTerminal: false, write: async () => {}, resize: async () => {}, end: () => {}, [Symbol.dispose]: () => {} }),
    over: () => new Promise(() => {}),
    list: async () => ["own", `${launchId(1)}.op`].map((name) => ({ name, isStandalone: name === "own", pid: 1, usage: undefined })),
    placeOf: (name) => {
      const [root = ""] = name.split(".");
      const isTask = name === launchId(1) || name === launchId(2);
      return {
        isKnown: isTask || /op$|^own$/.test(name),
        isTask,
        task: root === "own" ? undefined : root,
        user: name.includes(".op") ? "root" : undefined,
      };
    },
    taskOf: () => undefined,
  } as Partial<LaunchedContainers> as LaunchedContainers;
  const report: MesosReport = new MesosReport({
    state: world.machine.state,
    containers: { usage: async () => new Map() } as unknown as Containers,
    clock: new ManualClock(),
    telemetry: new TelemetryRecorder(),
    own: {
      flags: [{ name: "work_dir", value: directory }],
      files,
      build: {},
      logFile,
      sandboxes,
      sandboxKeepMs: 5_000,
      launched,
      images: { prune: async () => void actions.push("prune") },
    },
  });
  world.onWrite = (write) => report.decided(write);
  for (const [n, principal] of [
    [1, "ads"],
    [2, "web"],
  ] as const) {
    const environment = { variables: [{ name: "PASSWORD", value: `secret of ${principal}` }] };
    link.launch(n, {
      task: { command: { value: "true", uris: [], arguments: [], environment } },
      framework: { id: { value: `f-${principal}` }, principal, user: principal },
      role: principal,
    });
    world.run(n, RUNNING);
    mkdirSync(sandbox(launchId(n)), { recursive: true });
    writeFileSync(join(sandbox(launchId(n)), "stdout"), `of ${principal}`);
  }
  const access = new AgentAccess({ policy, facts: () => report, runOf: (id) => id });
  const { log } = new TelemetryRecorder();
  const listen = { host: "127.0.0.1", port: 0 };
  const http = await openAgentHttp({
    listen,
    hostname: "127.0.0.1",
    log,
    security,
    facts: (caller, path) => access.factsFor(caller, path),
    executors: () => undefined,
  });
  const crash = (): never => {
    actions.push("crash");
    throw new Error("it would have ended");
  };
  const grpcServer = await openAgentDoor({
    ...listen,
    security: {
      ...security,
      audit:
        ({ principal }) =>
        (what, _on, code) =>
          void (code === 200 && actions.push(`${principal}: ${what}`)),
    },
    access,
    drills: { crash, hang: crash },
    logs: {
      async *read({ launchId: id }) {
        yield { data: Buffer.from(`of ${id}`), offset: 0, rotated: false };
      },
    },
  });
  const client = new AgentOperatorServiceClient(`127.0.0.1:${grpcServer.port}`, credentials.createInsecure());
  t.teardown(async () => {
    client.close();
    http.close();
    await grpcServer[Symbol.asyncDispose]();
    rmSync(directory, { recursive: true });
  });
  const request = async (caller: string | undefined, path: string, body?: object): Promise<[status: number, text: string]> => {
    const headers = { ...(caller && { Authorization: caller }), ...(body && { "Content-Type": "application/json" }) };
    const response = await fetch(`http://127.0.0.1:${http.port}${path}`, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
    return [response.status, await response.text()];
  };
  const metadata = (caller: string | undefined): Metadata => {
    const result = new Metadata();
    if (caller !== undefined) result.set("authorization", caller);
    return result;
  };
  return {
    done: actions,
    sandbox,
    ask: request,
    status: async (caller: string | undefined, path: string, body?: object) => (await request(caller, path, body))[0],
    call: async (caller: string | undefined, type: string, more: object = {}) => (await request(caller, "/api/v1", { type, ...more }))[0],
    /** Attaches to the input of a container without writing anything. */
    attach: async (caller: string | undefined, id: object): Promise<number> => {
      const call = { type: "ATTACH_CONTAINER_INPUT", attach_container_input: { type: "CONTAINER_ID", container_id: id } };
      const headers = {
        ...(caller && { Authorization: caller }),
        "Content-Type": "application/recordio",
        "Message-Content-Type": "application/json",
      };
      const body = Uint8Array.from(encodeRecord(JSON.stringify(call)));
      return (await fetch(`http://127.0.0.1:${http.port}/api/v1`, { method: "POST", headers, body })).status;
    },
    /** Reads a log over gRPC and resolves to the status code. */
    log: (caller: string | undefined, n: number) =>
      new Promise<number>((resolve) => {
        const stream = client.readLog({ launchId: launchId(n), stream: "stdout", offset: 0, follow: false }, metadata(caller));
        stream
          .on("data", () => {})
          .on("error", () => {})
          .on("status", ({ code }) => resolve(code));
      }),
    crash: (caller: string | undefined) =>
      new Promise<number>((resolve) => void client.crash({}, metadata(caller), (error) => resolve(error?.code ?? 0))),
  };
}

test("only admins see the values of a task's environment variables; everyone who can view the task sees their names", async (t) => {
  const { ask: request } = await serve(t);
  for (const caller of [ADS, VIEWER, OPERATOR, ADMIN]) {
    for (const type of ["GET_STATE", "GET_EXECUTORS"]) {
      const [, text] = await request(caller, "/api/v1", { type });
      t.deepEqual([text.includes("PASSWORD"), text.includes("secret of ads")], [true, caller === ADMIN], `${caller} ${type}`);
    }
  }
});

const [OK, REFUSED, INTERNAL, UNAUTHENTICATED] = [0, 7, 13, 16];

test("logs and sandboxes can be read by the task's owner, by viewers of its role, and by operators", async (t) => {
  const { log, ask: request, status, call, sandbox } = await serve(t);
  const expected: readonly [who: string | undefined, ads: boolean, web: boolean][] = [
    [ADS, true, false],
    [WEB, false, true],
    [VIEWER, true, false],
    [OPERATOR, true, true],
    [ADMIN, true, true],
    [AGENT, false, false],
    [EXECUTOR, false, false],
  ];
  for (const [caller, ...may] of expected) {
    for (const [n, name] of [
      [1, "ads"],
      [2, "web"],
    ] as const) {
      const isAllowed = may[n - 1]!;
      t.is(await log(caller, n), isAllowed ? OK : REFUSED, `${caller} ${name}`);
      // Try both paths of the sandbox.
      for (const path of [`${sandbox(launchId(n))}/stdout`, `/frameworks/f-${name}/executors/task-${n}/runs/latest/stdout`]) {
        const [code, text] = await request(caller, `/files/read?offset=0&path=${encodeURIComponent(path)}`);
        t.is(code, isAllowed ? 200 : 403, `${caller} ${path}`);
        t.is(text.includes(`of ${name}`), isAllowed);
        t.is(await status(caller, `/files/download?path=${encodeURIComponent(path)}`), code);
        t.is(await call(caller, "READ_FILE", { read_file: { path, offset: 0 } }), code);
      }
      t.is(await status(caller, `/files/browse?path=${encodeURIComponent(sandbox(launchId(n)))}`), isAllowed ? 200 : 403);
    }
  }
  t.is(await log(undefined, 1), UNAUTHENTICATED);
  t.is(await status(undefined, "/files/browse?path=/"), 401);
  t.is(await log(ADS, 3), REFUSED, "the response does not reveal that a task is unknown");
});

test("the state and the lists of tasks, executors, frameworks and containers contain only what the caller may view", async (t) => {
  const { ask: request } = await serve(t);
  const visibleTo = async (caller: string, path: string, body?: object): Promise<string> => {
    const [status, text] = await request(caller, path, body);
    return status === 200 ? ["f-ads", "f-web", "work_dir"].filter((marker) => text.includes(`"${marker}"`)).join(" ") : String(status);
  };
  t.is(await visibleTo(ADS, "/state"), "f-ads");
  t.is(await visibleTo(VIEWER, "/state"), "f-ads f-web work_dir");
  t.is(await visibleTo(AGENT, "/state"), "403");
  for (const type of ["GET_STATE", "GET_TASKS", "GET_EXECUTORS", "GET_FRAMEWORKS", "GET_CONTAINERS"]) {
    t.is(await visibleTo(WEB, "/api/v1", { type }), "f-web", type);
    t.is(await visibleTo(OPERATOR, "/api/v1", { type }), "f-ads f-web", type);
    t.is(await visibleTo(EXECUTOR, "/api/v1", { type }), "403", type);
  }
  const [, all] = await request(ADS, "/api/v1", { type: "GET_CONTAINERS", get_containers: { show_nested: true, show_standalone: true } });
  t.true(all.includes('"op"'));
  t.false(all.includes('"own"'));
});

test("a framework sees only the reservations of its own roles", async (t) => {
  const { ask: request } = await serve(t);
  for (const [path, body] of [["/state"], ["/api/v1", { type: "GET_AGENT" }]] as const) {
    const roles = async (caller: string): Promise<string[]> => {
      const [, text] = await request(caller, path, body);
      return ["ads", "web"].filter((role) => text.includes(`"${role}"`));
    };
    t.deepEqual([await roles(ADS), await roles(WEB), await roles(OPERATOR)], [["ads"], ["web"], ["ads", "web"]], path);
  }
});

test("flags, metrics, the log, image pruning and drills each require a viewer, an operator or an admin", async (t) => {
  const { status, call, crash, done: actions } = await serve(t);
  for (const path of [
    "/flags",
    "/metrics",
    "/metrics/snapshot",
    "/system/stats.json",
    "/files/debug",
    "/containers",
    "/monitor/statistics",
    "/containerizer/debug",
  ]) {
    const statuses = await Promise.all([undefined, ADS, AGENT, VIEWER, ADMIN].map((caller) => status(caller, path)));
    t.deepEqual(statuses, [401, 403, 403, 200, 200], path);
  }
  for (const path of ["/health", "/version"]) t.is(await status(undefined, path), 200);
  const log = "/files/read?offset=0&path=/slave/log";
  t.deepEqual(await Promise.all([ADS, VIEWER, OPERATOR].map((caller) => status(caller, log))), [403, 403, 200]);
  const level = { set_logging_level: { level: 1, duration: { nanoseconds: 1 } } };
  t.deepEqual(await Promise.all([VIEWER, OPERATOR].map((caller) => call(caller, "SET_LOGGING_LEVEL", level))), [403, 200]);
  t.deepEqual(await Promise.all([ADS, VIEWER].map((caller) => call(caller, "GET_FLAGS"))), [403, 200]);
  t.deepEqual(await Promise.all([ADS, VIEWER, OPERATOR].map((caller) => call(caller, "PRUNE_IMAGES"))), [403, 403, 200]);
  t.deepEqual(actions.splice(0), ["prune"]);
  t.deepEqual(await Promise.all([undefined, ADS, OPERATOR].map(crash)), [UNAUTHENTICATED, REFUSED, REFUSED]);
  t.deepEqual(actions, []);
  t.is(await crash(ADMIN), INTERNAL);
  t.deepEqual(actions, ["a: crash", "crash"]);
});

test("a task's owner may launch and kill containers in it, and may use another user only if its grant lists that user", async (t) => {
  const { call, done: actions } = await serve(t);
  const nested = (n: number, ...names: string[]): object => names.reduce((parent, value) => ({ value, parent }), { value: launchId(n) } as object);
  const launch = (caller: string | undefined, id: object, user?: string): Promise<number> =>
    call(caller, "LAUNCH_CONTAINER", { launch_container: { container_id: id, command: { value: "true", user } } });
  t.deepEqual(await Promise.all([undefined, ADS, WEB, VIEWER, OPERATOR, EXECUTOR, AGENT].map((caller) => launch(caller, nested(1, "c")))), [
    ...[401, 200, 403, 200, 200, 200, 403],
  ]);
  t.deepEqual(await Promise.all([ADS, EXECUTOR, OPERATOR].map((caller) => launch(caller, nested(1, "c"), "root"))), [403, 403, 200]);
  t.is(await launch(`${ADS}?user=root`, nested(1, "c"), "root"), 200);
  t.is(await launch(ADS, nested(1, "op", "c")), 403, "the parent container runs as root");
  t.is(await launch(EXECUTOR, nested(2, "c")), 403);
  t.deepEqual(await Promise.all([ADS, VIEWER, OPERATOR].map((caller) => launch(caller, { value: "own" }))), [403, 403, 200]);
  actions.length = 0;
  const kill = (caller: string, id: object): Promise<number> => call(caller, "KILL_CONTAINER", { kill_container: { container_id: id } });
  t.deepEqual(await Promise.all([WEB, VIEWER, EXECUTOR].map((caller) => kill(caller, nested(1)))), [403, 403, 403]);
  t.deepEqual(actions, []);
  t.deepEqual(await Promise.all([ADS, OPERATOR].map((caller) => kill(caller, nested(1)))), [200, 200]);
  t.is(await kill(VIEWER, nested(1, "op")), 200);
  t.is(await kill(ADS, { value: "own" }), 403);
});

test("container calls require access to the enclosing task, or an operator for a standalone container", async (t) => {
  const { call, attach } = await serve(t);
  const callers = [undefined, ADS, WEB, VIEWER, OPERATOR, EXECUTOR, AGENT];
  const forTask = [401, 200, 403, 200, 200, 200, 403];
  const forStandalone = [401, 403, 403, 403, 200, 403, 403];
  const [own, task] = [{ value: "own" }, { value: launchId(1) }];
  const inside = { value: "c", parent: task };
  const command = { value: "true" };
  for (const [type, id, expected, more] of [
    ["LAUNCH_NESTED_CONTAINER", inside, forTask, { command }],
    ["LAUNCH_NESTED_CONTAINER_SESSION", inside, forTask, { command }],
    ["WAIT_CONTAINER", task, forTask],
    ["REMOVE_CONTAINER", task, forTask],
    ["ATTACH_CONTAINER_OUTPUT", task, forTask],
    ["WAIT_CONTAINER", own, forStandalone],
    ["KILL_CONTAINER", own, forStandalone],
    ["REMOVE_CONTAINER", own, forStandalone],
    ["ATTACH_CONTAINER_OUTPUT", own, forStandalone],
  ] as const) {
    const body = { [type.toLowerCase()]: { container_id: id, ...more } };
    t.deepEqual(await Promise.all(callers.map((caller) => call(caller, type, body))), [...expected], `${type} ${id.value}`);
  }
  t.deepEqual(await Promise.all(callers.map((caller) => attach(caller, task))), forTask);
  t.deepEqual(await Promise.all(callers.map((caller) => attach(caller, own))), forStandalone);
});

test("configured ACLs decide access by the user that a task runs as", async (t) => {
  const some = (...values: string[]) => ({ type: "some", values }) as const;
  const any = { type: "any" } as const;
  const entries = {
    access_sandboxes: [{ principals: some("ads"), objects: some("web") }],
    view_tasks: [{ principals: some("ads"), objects: any }],
    view_frameworks: [{ principals: some("ads"), objects: any }],
    view_executors: [{ principals: some("ads"), objects: some("web") }],
    launch_nested_containers_under_parent_with_user: [{ principals: some("ads"), objects: some("web") }],
    launch_nested_containers_as_user: [{ principals: some("ads"), objects: some("daemon") }],
  };
  const { log, ask: request, call } = await serve(t, { acls: { permissive: false, entries } });
  t.deepEqual([await log(ADS, 1), await log(ADS, 2), await log(ADMIN, 2)], [REFUSED, OK, REFUSED]);
  const [, state] = await request(ADS, "/state");
  t.deepEqual([state.includes('"f-ads"'), state.includes('"f-web"')], [false, true]);
  const launch = (user?: string, caller = ADS, n = 2): Promise<number> =>
    call(caller, "LAUNCH_CONTAINER", {
      launch_container: { container_id: { value: "c", parent: { value: launchId(n) } }, command: { value: "true", user } },
    });
  t.deepEqual([await launch("daemon"), await launch("root"), await launch()], [200, 403, 403]);
  // ACLs do not apply to an executor: its token gives it access to its own container only.
  t.deepEqual([await launch(undefined, EXECUTOR, 1), await launch("root", EXECUTOR, 1), await launch(undefined, EXECUTOR)], [200, 403, 403]);
});
