/** The cluster under measurement: three etcd members on disk, three master processes, and an operator's view of them. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { compareEpochs, epochText } from "../../../src/util/base/epoch.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { OperatorClient, type Epoch, type LeaderRecord, type MasterView } from "../../../src/sdk/index.ts";
import { type ClusterDaemon, Launcher } from "../../../src/testing/launcher.ts";
import type { BenchmarkContext } from "./benchmark.ts";
import { ownProgram, programIn } from "./build.ts";
import { Child, type ChildOptions } from "./child.ts";
import { AUTHORITY_KEY, identityFile, type Role } from "./identities.ts";
import { totalProcessorSeconds } from "./processes.ts";
import type { LongestSteps } from "../processes/step-times.ts";

/** Below a cluster's directory: the work directories of real agents. */
export const AGENTS = "agents";
const MASTERS = 3;
const POLL_MS = 50;
/** Longest wait for the cluster to be whole again. */
const WHOLE_TIMEOUT_MS = 300_000;
/** A peer heard later than this is not counted as there. */
const FRESH_MS = 1_000;
/** The masters rest if they use less than this share of a core for this long. A large cluster never does, hence the timeout. */
const REST_SHARE = 0.2;
const REST_MS = 500;
const REST_TIMEOUT_MS = 15_000;

export interface ClusterOptions extends Pick<BenchmarkContext, "build" | "measuredBuild" | "masterArgs" | "hasEtcdDefaults"> {
  /** Beside the benchmark's own environment, for masters. */
  readonly masterEnv?: Readonly<Record<string, string>>;
  /** Directory of `makeIdentities`. Default: nobody has to prove who it is. */
  readonly identities?: string | undefined;
  /** The default is etcd's own. */
  readonly etcdQuotaBytes?: number;
  /** Runs before the masters start. */
  readonly prepareEtcd?: (endpoints: readonly string[]) => Promise<void>;
}

export class MasterProcess implements ClusterDaemon {
  readonly name: string;
  readonly address: string;
  readonly httpPort: number;
  readonly #spawn: (master: MasterProcess) => Promise<Child<LongestSteps>>;
  #child: Child<LongestSteps> | undefined;

  constructor(name: string, port: number, httpPort: number, spawn: (master: MasterProcess) => Promise<Child<LongestSteps>>) {
    this.name = name;
    this.address = `127.0.0.1:${port}`;
    this.httpPort = httpPort;
    this.#spawn = spawn;
  }

  /** The most recently started process. */
  get child(): Child<LongestSteps> {
    return this.#child!;
  }

  get running(): boolean {
    return this.#child?.running === true;
  }

  resume(): void {
    this.#child?.resume();
  }

  async start(): Promise<void> {
    if (!this.running) this.#child = await this.#spawn(this);
  }
}

export class BenchCluster extends Launcher<MasterProcess> {
  readonly #options: ClusterOptions;

  private constructor(options: ClusterOptions) {
    // The leader of a very large cluster may take long to reply.
    super({ name: "bench", timeoutMs: WHOLE_TIMEOUT_MS, queryTimeoutMs: WHOLE_TIMEOUT_MS });
    this.#options = options;
  }

  static start(options: ClusterOptions): Promise<BenchCluster> {
    const cluster = new BenchCluster(options);
    const quota = options.etcdQuotaBytes !== undefined && { quotaBackendBytes: options.etcdQuotaBytes };
    const hasDefaultLimits = options.hasEtcdDefaults === true;
    const etcd = { ...quota, hasDefaultLimits, members: 3, dataDir: join(cluster.directory, "etcd") };
    return cluster.launch(etcd, () => cluster.#setUp());
  }

  async #setUp(): Promise<void> {
    await this.#options.prepareEtcd?.(this.etcd.endpoints);
    for (let index = 1; index <= MASTERS; index++) {
      const [port, httpPort] = (await freePorts(2)) as [number, number];
      this.masters.push(new MasterProcess(`master-${index}`, port, httpPort, (master) => this.#spawnMaster(master)));
    }
    await this.startDaemons(this.masters);
    this.operator = new OperatorClient({ masters: this.addresses, identity: this.identity("admin") });
    await this.whole(0);
  }

  identity(role: Role): string | undefined {
    const { identities } = this.#options;
    return identities && identityFile(identities, role);
  }

  /** Starts another process of the benchmark, ended with the cluster. Arguments come after the masters' addresses. */
  spawn<Message>(script: string, args: readonly string[], execArgv?: readonly string[]): Promise<Child<Message>> {
    const { build, measuredBuild = build } = this.#options;
    return this.#startChild({
      module: programIn(script === "agents-process" ? measuredBuild : build, script),
      args,
      logFile: join(this.directory, `${script}.log`),
      ...(execArgv !== undefined && { execArgv }),
    });
  }

  #spawnMaster({ name, address, httpPort }: MasterProcess): Promise<Child<LongestSteps>> {
    const { build, measuredBuild = build, masterArgs, masterEnv } = this.#options;
    const identity = this.identity("master");
    // The program of an older checkout would not encrypt tasks.
    const program: Omit<ChildOptions, "args" | "logFile"> =
      identity === undefined
        ? { module: programIn(measuredBuild, "master-process"), execArgv: masterArgs }
        : ownProgram(this.#options, "master-process");
    return this.#startChild({
      ...program,
      args: [name, address, String(httpPort), this.etcd.endpoints.join(","), ...(identity === undefined ? [] : [identity, AUTHORITY_KEY])],
      env: { ...program.env, ...masterEnv },
      logFile: join(this.directory, `${name}.log`),
    });
  }

  async #startChild<Message>(options: ChildOptions): Promise<Child<Message>> {
    const child = await Child.start<Message>(options);
    this.processes.add(child);
    return child;
  }

  /** A process of several agents names their directories itself. */
  protected override listWorkDirectories(): string[] {
    const agents = join(this.directory, AGENTS);
    return existsSync(agents) ? readdirSync(agents).map((name) => join(agents, name)) : [];
  }

  /** Starts a master that has ended, on its old port. */
  async restart(master: MasterProcess): Promise<void> {
    await master.child.exited;
    await master.start();
  }

  /** Resolves when one master leads, the others stand by, each with a stream to every agent, and all agents are confirmed. */
  async whole(agents: number): Promise<void> {
    await this.waitFor(`each master to have ${agents} agents connected`, async () => {
      const views = await this.operator.masters();
      if (views.length === MASTERS && views.every((view) => isReady(view, agents))) return true;
      throw new Error(`the masters are ${JSON.stringify(views.map(brief))}`);
    });
    await this.untilJoined(MASTERS, agents);
  }

  /** Resolves when the masters use little processor time. One that has just started is still warming up, which slows a takeover. */
  async rested(): Promise<void> {
    const used = (): number => totalProcessorSeconds(this.masters.map(({ child }) => child.pid));
    for (const deadline = Date.now() + REST_TIMEOUT_MS; Date.now() < deadline;) {
      const before = used();
      await delay(REST_MS);
      if (used() - before < (REST_MS / 1_000) * REST_SHARE) return;
    }
  }

  /** The record of the leader after the one of `epoch`, once it tells of `phase`; as it is after a while otherwise. */
  async leaderRecord(after: Epoch, phase: "agentsConfirmedMs" | "firstLaunchMs", waitMs = 3_000): Promise<LeaderRecord> {
    const deadline = Date.now() + waitMs;
    for (;;) {
      const [latest] = await this.operator.leaderHistory({ limit: 1 });
      const record = latest?.epoch !== undefined && compareEpochs(latest.epoch, after) > 0 ? latest : undefined;
      if (record?.phases?.[phase] !== undefined || (record !== undefined && Date.now() > deadline)) return record;
      if (record === undefined && Date.now() > deadline) throw new Error(`no leader after ${epochText(after)} wrote its record within ${waitMs} ms`);
      await delay(POLL_MS);
    }
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    // SIGKILL would lose the profiles. After SIGTERM, thousands of agents would disconnect and the leader would hand over.
    await Promise.all([...this.processes].filter((each) => each instanceof Child).map((child) => child.exit()));
    await super[Symbol.asyncDispose]();
  }
}

function isReady({ role, lastHeardMs, agentsConnected }: MasterView, agents: number): boolean {
  return (role === "leader" || role === "standby") && lastHeardMs < FRESH_MS && agentsConnected === agents;
}

function brief({ name, role, lastHeardMs, agentsConnected }: MasterView): object {
  return { name, role, lastHeardMs, agentsConnected };
}
