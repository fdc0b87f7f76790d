/** The shell around the machine, over ports in memory. */
import test from "ava";
import { Agent } from "../../src/agent/agent.ts";
import { Provisioner } from "../../src/agent/runs/provisioner.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { seededRandom } from "../../src/util/base/random.ts";
import { defaultAgentTimings } from "../../src/core/agent/settings.ts";
import { Resources } from "../../src/core/model/resources/resources.ts";
import type { RunSpec } from "../../src/core/interfaces/containers.ts";
import type { Networks } from "../../src/core/interfaces/networks.ts";
import type { SandboxOwner } from "../../src/core/interfaces/sandboxes.ts";
import type { Telemetry } from "../../src/telemetry/telemetry.ts";
import { createLogger } from "../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../src/telemetry/off.ts";
import { TelemetryRecorder } from "../../src/telemetry/recorder.ts";
import { type AgentMessage, Refusal_Kind as Kind } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { ContainerInfo, ContainerInfo_Type as ContainerType } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Arrivals } from "../support/arrivals.ts";
import { scheduleOf } from "../support/time/clock-schedule.ts";
import { MemoryDisk } from "../support/fakes/memory-checkpoint.ts";
import { type MasterWire, SimulatedMaster } from "../support/fakes/simulated-masters.ts";
import { Chance } from "../../chaos/sim/world/chance.ts";
import { SimMasterDialer } from "../../chaos/sim/world/master-dialer.ts";
import { Network } from "../../chaos/sim/world/network.ts";
import { SimProcess } from "../../chaos/sim/world/virtual-time.ts";
import { SimulatedHost } from "../../chaos/twins/simulated-containers.ts";
import { launchId, launchOrder } from "../core/agent/agent-world.ts";
import type { Order } from "./agent-master.ts";

/** A master at the other end of a link. */
class Peer {
  readonly link: MasterWire;
  #session = 0;
  #revision = 0;

  constructor(link: MasterWire) {
    this.link = link;
  }

  say(...bodies: Order[]): void {
    const epoch = { generation: 1, revision: this.#revision };
    this.link.say({ clusterId: "c", epoch, session: this.#session, messages: bodies.map((body) => ({ body })) });
  }

  async heardOf($case: string): Promise<AgentMessage> {
    return this.link.heard.next(({ body }) => body?.$case === $case);
  }

  async adopt(revision: number, pingTimeoutMs = 60_000): Promise<void> {
    this.#revision = revision;
    this.#session += 1;
    this.say({ $case: "lead", value: { pingTimeoutMs } });
    await this.heardOf("report");
    this.say({ $case: "confirm", value: { agentId: "agent-1" } });
  }
}

const FULL_DISK = { path: "/var", freeBytes: 0, usedPercent: 100, inodesPercent: 1 };

async function world(
  telemetry: Telemetry = telemetryOff(createLogger({ service: "a", role: "agent", name: "a", level: "silent" })),
  provisioner = new Provisioner({ isolation: new Set() }),
  { host, disk } = { host: new SimulatedHost(), disk: new MemoryDisk() },
  moreSettings = {},
) {
  const schedule = scheduleOf(systemClock);
  const network = new Network(schedule, new Chance(1, "network"), { latencyMs: 0, keepaliveMs: 200 });
  const dialer = new SimMasterDialer(network, new SimProcess(schedule, "agent", "agent"));
  const { links } = new SimulatedMaster(network, schedule, "master:1");
  const resources = Resources.parse("cpus:4");
  if (!resources.ok) throw new Error(resources.error);
  const checkpoint = await disk.open();
  const settings = {
    ...defaultAgentTimings,
    info: { hostname: "h", resources: resources.value.toMesos(), attributes: [] },
    resources: resources.value,
    address: "127.0.0.1:1",
    ip: "127.0.0.1",
    bootId: "boot",
    incarnation: { starts: checkpoint.starts, nonce: "n" },
    ...moreSettings,
  };
  const forgotten = new Arrivals<readonly [runId: string, owner: SandboxOwner | undefined]>();
  const sandboxes = {
    path: (id: string) => `/sandboxes/${id}`,
    forgotten: async (id: string, owner?: SandboxOwner) => forgotten.push([id, owner]),
    showTask: async () => {},
    collect: async () => {},
  };
  const fetcher = { fetch: async () => {} };
  const checks = { run: async () => ({ kind: "exited", status: 0 }) as const };
  const fullDisks = [];
  const ports = {
    checkpoint,
    containers: host.open(),
    checks,
    fetcher,
    sandboxes,
    dialer,
    provisioner,
    clock: systemClock,
    random: seededRandom(1),
    telemetry,
    certificateDoubt: () => "it expires",
    disks: {
      disks: [
        { ...FULL_DISK, usedPercent: 91 },
        { ...FULL_DISK, usedPercent: 89 },
      ],
      measureNow: () => fullDisks,
    },
  };
  const agent = await Agent.start(settings, ["master:1"], ports);
  return {
    agent,
    host,
    disk,
    fullDisks,
    peer: async () => new Peer(await links.next()),
    forgotten,
    [Symbol.asyncDispose]: () => agent[Symbol.asyncDispose](),
  };
}

test("the leader hears of a certificate that expires with each pong", async (t) => {
  await using w = await world();
  const master = await w.peer();
  await master.adopt(5);
  master.say({ $case: "ping", value: { sequence: 3 } });
  t.like((await master.heardOf("pong")).body, { value: { sequence: 3, certificateDoubt: "it expires" } });
});

test("a pong reports the filling disks, and a task that fails names a full one", async (t) => {
  await using w = await world();
  const master = await w.peer();
  await master.adopt(5);
  master.say({ $case: "ping", value: { sequence: 3 } });
  t.like((await master.heardOf("pong")).body.value.fillingDisks.disks, { length: 1, 0: { path: "/var", usedPercent: 91 } });
  master.say(launchOrder(1, { command: "serve" }));
  acknowledge(master, await master.heardOf("update"));
  w.fullDisks.push(FULL_DISK);
  w.host.finish(launchId(1), 1);
  t.regex(JSON.stringify((await master.heardOf("update")).body), /exited with status 1; the disk \/var on its host is 100 % full, with 0 MiB free/);
});

test("life of a task: started with its context, running, ended, acknowledged, its sandbox given free", async (t) => {
  await using w = await world();
  const master = await w.peer();
  await master.adopt(5);
  const order = launchOrder(1, { command: "serve", resources: "cpus:2;mem:64" });
  if (order.$case === "launch") {
    order.value.traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    Object.assign(order.value.framework!, { principal: "ads", user: "web" });
    order.value.task!.resources = order.value.task!.resources.slice(0, 1);
    order.value.task!.command!.environment = { variables: [{ name: "COLOUR", value: "red" }] };
  }
  master.say(order);
  const running = await master.heardOf("update");
  const { spec } = w.host.run(launchId(1));
  t.is(w.agent.mesos.masterHostname, "master");
  t.like(spec, { command: { shell: true, value: "serve" }, sandbox: `/sandboxes/${launchId(1)}`, limits: { cpus: 2 } });
  t.like(spec!.environment, { COLOUR: "red", MESOS_TASK_ID: "task-1", MESOS_SANDBOX: spec!.sandbox, MESOS_CONTAINER_IP: "127.0.0.1" });
  t.regex(spec!.environment["TRACEPARENT"]!, /^00-0af7651916cd43dd8448eb211c80319c-/);
  acknowledge(master, running);
  w.host.finish(launchId(1), 0);
  acknowledge(master, await master.heardOf("update"));
  await master.heardOf("forgotten");
  t.deepEqual(await w.forgotten.next(), [launchId(1), { owner: "ads", roles: ["*"], user: "web" }]);
  t.is(w.agent.state.tasks.size, 0);
});

test("Mesos 11.4: with the CPU cap, a task is limited to its cpus unless it has a limit of its own", async (t) => {
  await using w = await world(undefined, undefined, undefined, { capsCpus: true });
  const master = await w.peer();
  await master.adopt(5);
  const limits = [{}, { cpus: { value: 3 } }, { cpus: { value: Infinity } }];
  for (const [index, own] of limits.entries()) {
    master.say(launchOrder(index + 1, { resources: "cpus:1", task: { limits: own } }));
    await master.heardOf("update");
  }
  t.deepEqual(
    [1, 2, 3].map((number) => w.host.run(launchId(number)).spec!.limits!.cpuLimit),
    [1, 3, undefined],
  );
  t.like(w.host.run(launchId(1)).spec!.environment, { LIBPROCESS_IP: "127.0.0.1", MESOS_EXECUTOR_ID: "task-1" });
});

test("a task has its networks until it ends; those of runs that are forgotten are given up at the start", async (t) => {
  const web = { namespace: "/n", networks: [{ name: "web", addresses: ["10.0.0.7"] }], nameServers: [] };
  const joined = new Map([[launchId(7), web]]);
  const left = new Arrivals<string>();
  const networks: Networks = {
    join: async (runId) => joined.set(runId, web).get(runId)!,
    joined: async (runId) => joined.get(runId),
    leave: async (runId) => void (joined.delete(runId) && left.push(runId)),
    list: async () => [...joined.keys()],
  };
  await using w = await world(undefined, new Provisioner({ isolation: new Set(), networks }));
  const master = await w.peer();
  await master.adopt(5);
  t.is(await left.next(), launchId(7));
  const container = ContainerInfo.fromPartial({ type: ContainerType.MESOS, networkInfos: [{ name: "web" }] });
  master.say(launchOrder(1, { task: { container } }));
  const running = await master.heardOf("update");
  const { status } = running.body?.$case === "update" ? running.body.value : {};
  t.is(status?.containerStatus?.networkInfos[0]?.ipAddresses[0]?.ipAddress, "10.0.0.7");
  t.is(w.host.run(launchId(1)).spec!.environment["MESOS_CONTAINER_IP"], "10.0.0.7");
  t.is(w.agent.containerOf(launchId(1))!.environment["MESOS_CONTAINER_IP"], "10.0.0.7", "for sessions in it, too");
  const spec = { environment: { LIBPROCESS_IP: "10.0.0.1" } } as unknown as RunSpec;
  const containerRequest = { command: { uris: [], arguments: [] }, container };
  const provided = await new Provisioner({ isolation: new Set(), networks }).joinNetworks({ spec, containerRequest }, new AbortController().signal);
  t.is(provided.spec.environment["LIBPROCESS_IP"], "0.0.0.0");
  w.host.finish(launchId(1), 0);
  t.is(await left.next(), launchId(1));
  // Before the framework has heard of anything.
  t.is(w.agent.state.tasks.size, 1);
});

test("a task that began while no agent was there is told with its networks", async (t) => {
  const web = { namespace: "/n", networks: [{ name: "web", addresses: ["10.0.0.7"] }], nameServers: [] };
  const asked = new Arrivals<string>();
  const join = Promise.withResolvers<never>();
  const networks: Networks = {
    join: (runId) => {
      asked.push(runId);
      return join.promise;
    },
    joined: async () => web,
    leave: async () => {},
    list: async () => [],
  };
  const provisioner = new Provisioner({ isolation: new Set(), networks });
  const before = await world(undefined, provisioner);
  const master = await before.peer();
  await master.adopt(5);
  const container = ContainerInfo.fromPartial({ type: ContainerType.MESOS, networkInfos: [{ name: "web" }] });
  master.say(launchOrder(1, { task: { container } }));
  await asked.next();
  // It is killed, and its monitor gets there.
  before.disk.crash();
  before.host.listeners.clear();
  before.host.change(launchId(1), { kind: "running", pid: 7, monitored: true });
  t.teardown(async () => {
    join.reject(new Error("killed"));
    await before[Symbol.asyncDispose]();
  });
  await using after = await world(undefined, provisioner, before);
  const other = await after.peer();
  await other.adopt(6);
  const running = await other.heardOf("update");
  const { status } = running.body?.$case === "update" ? running.body.value : {};
  t.is(status?.containerStatus?.networkInfos[0]?.ipAddresses[0]?.ipAddress, "10.0.0.7");
});

test("13.11 what an older master passes on as a traceparent reaches neither journal nor task", async (t) => {
  await using w = await world();
  const master = await w.peer();
  await master.adopt(5);
  const order = launchOrder(1);
  if (order.$case === "launch") order.value.traceparent = "x".repeat(200_000);
  master.say(order);
  await master.heardOf("update");
  t.is(w.agent.state.tasks.get(launchId(1))!.accepted.traceparent, "");
  t.false("TRACEPARENT" in w.host.run(launchId(1)).spec!.environment);
});

test("the spans of a launch are one trace: launch, start, status", async (t) => {
  const recorder = new TelemetryRecorder();
  await using w = await world(recorder);
  const master = await w.peer();
  await master.adopt(5);
  const order = launchOrder(1);
  if (order.$case === "launch") order.value.traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  master.say(order);
  await master.heardOf("update");
  const names = recorder.spans.filter(({ traceparent }) => traceparent.includes("0af7651916cd43dd8448eb211c80319c")).map(({ name }) => name);
  t.deepEqual(names.sort(), ["mesarch.agent.launch", "mesarch.status", "mesarch.task.start"]);
});

test("lines about a launch, its kill and its end name its trace and the epoch", async (t) => {
  const recorder = new TelemetryRecorder();
  await using w = await world(recorder);
  const master = await w.peer();
  await master.adopt(5);
  const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const order = launchOrder(1);
  if (order.$case === "launch") order.value.traceparent = traceparent;
  master.say(order);
  acknowledge(master, await master.heardOf("update"));
  master.say({ $case: "kill", value: { launchId: launchId(1), graceMs: 0 } });
  acknowledge(master, await master.heardOf("update"));
  await master.heardOf("forgotten");
  for (const message of ["launching a task", "killing a task", "task ended"]) {
    const line = recorder.lines.find((each) => each.message === message);
    t.like(line?.fields, { task: "task-1", launch: launchId(1), traceparent, epoch: "1-5" }, message);
  }
});

test("a lost link is dialled again, and the leader's word taken there", async (t) => {
  await using w = await world();
  const first = await w.peer();
  await first.adopt(5);
  first.link.end("lost");
  const second = await w.peer();
  const greeting = await second.heardOf("greeting");
  t.is(greeting.body?.$case === "greeting" && greeting.body.value.storedEpoch?.revision, 5);
  await second.adopt(5);
  second.say(launchOrder(1));
  await second.heardOf("update");
});

test("a silent leader's link is closed and dialled again", async (t) => {
  await using w = await world();
  const first = await w.peer();
  // The link may be closed before the report arrives.
  void first.adopt(5, 30);
  t.regex(await first.link.closed, /nothing heard/);
  await (await w.peer()).heardOf("greeting");
});

test("gone: it ends its tasks and then itself, without failing", async (t) => {
  await using w = await world();
  const master = await w.peer();
  await master.adopt(5);
  master.say(launchOrder(1));
  await master.heardOf("update");
  master.say({ $case: "refusal", value: { kind: Kind.KIND_GONE, reason: "by an operator", retryMs: 0 } });
  await w.agent.done;
  t.is(w.agent.left?.reason, "gone");
  t.is(w.host.run(launchId(1)).state.kind, "exited");
});

test("8.6: a duplicate fails at once and touches no task", async (t) => {
  await using w = await world();
  const master = await w.peer();
  await master.adopt(5);
  master.say(launchOrder(1));
  await master.heardOf("update");
  master.say({ $case: "refusal", value: { kind: Kind.KIND_DUPLICATE, reason: "the original lives", retryMs: 0 } });
  await t.throwsAsync(w.agent.done, { code: "conflict" });
  t.is(w.host.run(launchId(1)).state.kind, "running");
});

function acknowledge(master: Peer, { body }: AgentMessage): void {
  if (body?.$case !== "update") throw new Error("not an update");
  const { launchId, status } = body.value;
  master.say({ $case: "acknowledge", value: { launchId, uuid: Buffer.from(status!.uuid!) } });
}
