/** Agents with in-memory ports on one manual clock, which call each other directly. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { MemorySnapshots, type StoreCall } from "../../../chaos/sim/world/snapshot-store.ts";
import { MemoryVolumes } from "../../../chaos/twins/memory-volumes.ts";
import { SimulatedHost } from "../../../chaos/twins/simulated-containers.ts";
import { Agent } from "../../../src/agent/agent.ts";
import type { Provisioner } from "../../../src/agent/runs/provisioner.ts";
import { violations } from "../../../src/core/agent/invariants.ts";
import { defaultAgentTimings } from "../../../src/core/agent/settings.ts";
import type { SetRecord } from "../../../src/core/copies/set-record.ts";
import type { CheckFetch, CopySource, CopyTransport, FetchAnswer } from "../../../src/core/interfaces/copy-transport.ts";
import type { LeaseWatchdog } from "../../../src/core/interfaces/lease-watchdog.ts";
import type { MasterDialer } from "../../../src/core/interfaces/master-links.ts";
import type { SnapshotStore } from "../../../src/core/interfaces/snapshot-store.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { volumeSpecOf } from "../../../src/core/model/volumes/volume-spec.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../../src/telemetry/off.ts";
import { assert } from "../../../src/util/base/assert.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { MemoryDisk } from "../../support/fakes/memory-checkpoint.ts";
import { type Action, CopyLeader, type LaunchedTask, type LaunchOptions } from "./copy-leader.ts";

export const HOUR = 3_600_000;
const telemetry = telemetryOff(createLogger({ service: "a", role: "agent", name: "a", level: "silent" }));

export class MemoryHost extends CopyLeader {
  readonly runs: SimulatedHost;
  readonly disk = new MemoryDisk();
  readonly #volumes = new MemoryVolumes();
  readonly snapshots = new MemorySnapshots<SetRecord>(this.#volumes);
  /** What this host has offered to others. */
  readonly answers: FetchAnswer[] = [];
  /** Other agents are refused, or get no answer. */
  network: "up" | "refusing" | "silent" = "up";
  checkDisk: (directory: string) => Promise<void> | void = () => {};
  beforeCall: (call: StoreCall) => Promise<void> | void = () => {};
  /** The kernel has not freed the space of deleted snapshots yet. */
  isFreeing = false;
  budgetBytes: number | undefined;
  /** The optional calls of the store. */
  readonly growth: Pick<SnapshotStore, "allowGrowth" | "growingBytes" | "matchSource" | "needsRemount"> = {};
  /** For the next start of the agent. */
  provisioner: Provisioner | undefined;
  agent: Agent | undefined;
  readonly #world: MemoryHosts;
  readonly #leases = new Map<string, number>();

  constructor(world: MemoryHosts, agentId: string) {
    super(agentId);
    this.#world = world;
    this.address = `${agentId}:1`;
    this.runs = new SimulatedHost(world.clock);
  }

  /** The live files of its first volume. */
  get files(): Map<string, string> {
    return this.#volumes.find(volumeSpecOf(this.volumes[0]!)!)!.files;
  }

  get stored(): string[] {
    return [...(this.snapshots.sets[0]?.snapshots.keys() ?? [])];
  }

  get record(): SetRecord | undefined {
    return this.snapshots.sets[0]?.state;
  }

  valueIn(snapshot: string | undefined): string | undefined {
    return this.snapshots.sets[0]?.snapshots.get(snapshot ?? "")?.[0]?.get("value");
  }

  isRunning({ launchId }: LaunchedTask): boolean {
    return this.runs.runs.get(launchId)?.state.kind === "running";
  }

  /** Launches a task, and waits until nothing happens any more. */
  async run(action: Action | undefined, options?: LaunchOptions): Promise<LaunchedTask> {
    const task = this.launch(action, options);
    await this.#world.pass(0);
    return task;
  }

  /** Lets the command of a task exit with 0, if it runs. */
  async finish(task: LaunchedTask): Promise<LaunchedTask> {
    this.runs.finish(task.launchId, 0);
    await this.#world.pass(0);
    return task;
  }

  async once(action: Action | undefined, options?: LaunchOptions): Promise<LaunchedTask> {
    return this.finish(await this.run(action, options));
  }

  async start(): Promise<void> {
    const { clock, transport } = this.#world;
    const resources = Resources.parse("cpus:4;disk:1024");
    assert(resources.ok, "the resources are valid");
    const checkpoint = await this.disk.open();
    const info = { hostname: this.agentId, resources: resources.value.toMesos(), attributes: [], port: 1 };
    const incarnation = { starts: checkpoint.starts, nonce: "n" };
    const settings = {
      ...defaultAgentTimings,
      info,
      resources: resources.value,
      address: this.address,
      ip: "127.0.0.1",
      bootId: "boot",
      incarnation,
    };
    const store = this.snapshots.open((call) => this.beforeCall(call));
    const space = async (key) => ({ ...(await store.space(key)), isFreeing: this.isFreeing, budgetBytes: this.budgetBytes });
    this.agent = await Agent.start(settings, ["master:1"], {
      checkpoint,
      containers: this.runs.open(),
      checks: { run: async () => ({ kind: "exited", status: 0 }) },
      diskProbe: { workDirectory: "/work", write: async (directory) => this.checkDisk(directory), completedWrites: () => undefined },
      fetcher: { fetch: async () => {} },
      sandboxes: { path: (id) => `/sandboxes/${id}`, forgotten: async () => {}, showTask: async () => {}, collect: async () => {} },
      provisioner: this.provisioner,
      volumes: this.#volumes,
      copies: {
        store: Object.setPrototypeOf({ ...store, space }, this.growth),
        transport,
        watchdog: this.#watchdog(),
        checkFetch: (...args) => this.#world.checkFetch(...args),
      },
      dialer: this.#dialer(checkpoint.starts),
      clock,
      random: seededRandom(checkpoint.starts),
      telemetry,
    });
    await this.#world.pass(0);
  }

  async stop(): Promise<void> {
    const stopping = this.agent?.[Symbol.asyncDispose]();
    this.agent = undefined;
    await this.#world.pass(0);
    await stopping;
    this.runs.listeners.clear();
    this.disk.crash();
  }

  #dialer(session: number): MasterDialer {
    const { clock } = this.#world;
    const header = { clusterId: "c", epoch: { generation: 1, revision: 1 }, session };
    return {
      dial: async (_, onBatch) => {
        const { promise: closed, resolve: close } = Promise.withResolvers<string>();
        this.lead((body) => void clock.after(0, () => onBatch({ ...header, messages: [{ body }] })));
        return { master: "m", closed, close, send: (message) => this.receive(message) };
      },
    };
  }

  #watchdog(): LeaseWatchdog {
    const { clock } = this.#world;
    const set = (runId: string, until: number): boolean => {
      this.#leases.set(runId, until);
      clock.after(until - clock.now(), () => this.#leases.get(runId) === until && this.runs.finish(runId, 137));
      return true;
    };
    return {
      now: () => clock.now(),
      begin: async (runId, until) => void set(runId, until),
      renew: async (runId, until) => (this.#leases.get(runId) ?? 0) > clock.now() && set(runId, until),
      endOf: async (runId) => this.#leases.get(runId),
    };
  }
}

export class MemoryHosts implements AsyncDisposable {
  readonly clock = new ManualClock(0, 1_000 * 24 * HOUR);
  readonly #hosts = new Map<string, MemoryHost>();
  /** If set, callers are authenticated, and it is the masters' answer about them. An agent's principal is its id. */
  checkFetch: CheckFetch | undefined;

  readonly transport: CopyTransport = {
    fetch: async (request, receive, signal) => {
      const [host, source] = await this.#reach(request.source.address);
      const caller = this.checkFetch && request.target.agentId;
      return source.fetch({ ...request, caller }, (answer, data) => (host.answers.push(answer), receive(answer, data)), signal);
    },
    renew: async (request, signal) => (await this.#reach(request.source.address))[1].renew(request, signal),
  };

  async add(agentId: string, owner?: string, path: string = "data", mebibytes?: number): Promise<MemoryHost> {
    const host = new MemoryHost(this, agentId);
    this.#hosts.set(host.address, host);
    await host.start();
    host.createVolumes([path], owner, mebibytes);
    await this.pass(0);
    return host;
  }

  /** Lets the time pass, and everything happen that is due in it. */
  async pass(ms: number): Promise<void> {
    const end = this.clock.now() + ms;
    for (;;) {
      await nextTurn();
      const due = this.clock.nextDue() ?? Infinity;
      if (due > end) break;
      this.clock.advance(due - this.clock.now());
    }
    this.clock.advance(end - this.clock.now());
    const found = [...this.#hosts.values()].flatMap(({ agent }) => (agent === undefined ? [] : violations(agent.state)));
    assert(found.length === 0, found.join("; "));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const host of this.#hosts.values()) await host.stop();
  }

  async #reach(address: string): Promise<[MemoryHost, CopySource]> {
    const host = this.#hosts.get(address)!;
    if (host.network === "silent") await new Promise(() => {});
    if (host.network === "refusing" || host.agent === undefined) throw new MesarchError("unavailable", "connection refused");
    return [host, host.agent.copies!];
  }
}

/** A running writer on `a` whose file `value` is "1", and its copy on `b`, which has had one round. */
export async function copiedPair(
  world: MemoryHosts,
  { leaseSeconds, everySeconds = 60 }: { leaseSeconds?: number; everySeconds?: number } = {},
): Promise<Record<"a" | "b", MemoryHost> & Record<"writer" | "follower", LaunchedTask>> {
  const [a, b] = [await world.add("a"), await world.add("b")];
  a.files.set("value", "1");
  const writer = await a.run({ action: "write", leaseSeconds });
  const follower = await b.run({ action: "follow", source: a.set, everySeconds, leaseSerial: leaseSeconds && 1 });
  return { a, b, writer, follower };
}
