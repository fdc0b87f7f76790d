/** A cluster of real processes for a test to break: etcd members, masters, agents, tasks. Nothing of it outlives the test. */
import { join } from "node:path";
import { agentFlags, masterFlags } from "../../../src/cli/dev/daemon-flags.ts";
import { EtcdCluster, type EtcdClusterOptions } from "../../../src/cli/dev/etcd-cluster.ts";
import { freePorts, freeTaskPorts } from "../../../src/cli/dev/free-ports.ts";
import { OperatorClient } from "../../../src/sdk/index.ts";
import { Launcher } from "../../../src/testing/launcher.ts";
import { runCliInProcess, type CliResult } from "../cli-in-process.ts";
import { MesarchProcess, thriftyMaster } from "./mesarch-process.ts";
import { TestScheduler, type TestSchedulerOptions } from "../test-scheduler.ts";
import { WAIT_TIMEOUT_MS } from "../time/timeouts.ts";
import { Witnesses } from "./witnesses.ts";

export type { CliResult as Said } from "../cli-in-process.ts";

export interface ProcessClusterOptions {
  /** Default 3. */
  readonly masters?: number;
  /** Default 2. */
  readonly agents?: number;
  /** A cluster of its own is made from options; one that is given is left to who made it. */
  readonly etcd?: EtcdClusterOptions | EtcdCluster;
  readonly masterFlags?: readonly string[];
  /** Masters keep their default heartbeat, timeouts and warm-up, which cost more processor time. No daemon scales its timeouts. */
  readonly defaultTimings?: boolean;
  /** One for each master. Default: they serve no HTTP. */
  readonly httpPorts?: readonly number[];
  readonly agentFlags?: readonly string[];
  /** Returns the `wrapper` of the agent with this work directory. */
  readonly agentWrapper?: (workDirectory: string) => readonly string[];
  /** The `--resources` of each agent, or by its name. */
  readonly resources?: string | Readonly<Record<string, string>>;
  /** The program that the first masters and agents run instead of this checkout's. */
  readonly program?: readonly string[];
  /** Of masters and agents. */
  readonly env?: Readonly<Record<string, string>>;
  /** Work directories of agents are made here instead of in the cluster's own directory. */
  readonly workDirectory?: string;
  /** Default true: resolves when all agents are in. */
  readonly wait?: boolean;
  /** Default true. If false, the caller starts `agents`, for example when their join token exists. */
  readonly startAgents?: boolean;
  /** The IP addresses of agents, by name. Default: 127.0.0.1. */
  readonly agentIps?: Readonly<Record<string, string>>;
}

export class Member extends MesarchProcess {
  readonly name: string;
  readonly address: string;

  constructor(name: string, address: string, args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    super(args, env);
    this.name = name;
    this.address = address;
  }
}

export class Agent extends Member {
  readonly workDirectory: string;

  constructor(
    name: string,
    port: number,
    workDirectory: string,
    masters: readonly string[],
    { agentFlags: more = [], resources = RESOURCES, env, agentIps, agentWrapper }: ProcessClusterOptions,
  ) {
    const ip = agentIps?.[name] ?? "127.0.0.1";
    super(
      name,
      `${ip}:${port}`,
      [
        ...agentFlags(name, port, masters, ip),
        `--work-dir=${workDirectory}`,
        `--resources=${typeof resources === "string" ? resources : resources[name]}`,
        ...more,
      ],
      env,
    );
    this.workDirectory = workDirectory;
    this.wrapper = agentWrapper?.(workDirectory) ?? [];
  }
}

/** Test files run at the same time, so each process has its own ports for tasks. */
const RESOURCES = `cpus:4;mem:4096;disk:4096;ports:[${await freeTaskPorts()}]`;

/** A member that is alone has nobody to send heartbeats to, and wakes for each all the same. */
const thrifty = (etcd: EtcdClusterOptions = {}): EtcdClusterOptions => (etcd.members === 1 ? { heartbeatMs: 100, ...etcd } : etcd);

export class ProcessCluster extends Launcher<Member, Agent> {
  declare readonly processes: Set<MesarchProcess>;
  readonly witnesses = new Witnesses(join(this.directory, "evidence"));
  readonly #options: ProcessClusterOptions;
  readonly #schedulers = new Set<TestScheduler>();

  private constructor(options: ProcessClusterOptions) {
    super({ name: "e2e", timeoutMs: WAIT_TIMEOUT_MS });
    this.#options = options.defaultTimings ? { ...options, env: { MESARCH_TEST_TIMEOUT_SCALE: "1", ...options.env } } : options;
  }

  static start(options: ProcessClusterOptions = {}): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(options);
    return cluster.launch(options.etcd instanceof EtcdCluster ? options.etcd : thrifty(options.etcd), () => cluster.#setUp());
  }

  async #setUp(): Promise<void> {
    const { masters = 3, agents = 2, httpPorts, wait = true, startAgents = true } = this.#options;
    for (const [i, port] of (await freePorts(masters)).entries())
      this.masters.push(this.member(`m${i + 1}`, port, [`--http-port=${httpPorts?.[i] ?? 0}`]));
    for (const [i, port] of (await freePorts(agents)).entries()) this.agents.push(this.agent(`agent-${i + 1}`, port));
    for (const daemon of [...this.masters, ...this.agents]) daemon.program = this.#options.program ?? daemon.program;
    this.operator = new OperatorClient({ masters: this.addresses, timeoutMs: WAIT_TIMEOUT_MS });
    await this.startDaemons([...this.masters, ...(startAgents ? this.agents : [])]);
    try {
      if (wait) await this.whole();
    } catch (error) {
      console.error(await this.story());
      throw error;
    }
  }

  /** One more master, not started yet. */
  member(name: string, port: number, flags: readonly string[] = []): Member {
    const { masterFlags: more = [], env, defaultTimings = false } = this.#options;
    const own = [...masterFlags(name, port), ...(defaultTimings ? [] : thriftyMaster), ...more, ...flags];
    // A list may be given in parts: the store's own addresses would stand beside others.
    const isGiven = own.some((flag) => flag.startsWith("--etcd-endpoints="));
    const store = isGiven ? [] : [`--etcd-endpoints=${this.etcd.endpoints.join(",")}`];
    const member = new Member(name, `127.0.0.1:${port}`, [...own, ...store], env);
    this.processes.add(member);
    return member;
  }

  /** One more agent, not started yet. */
  agent(name: string, port: number, workDirectory = join(this.#options.workDirectory ?? this.directory, name)): Agent {
    const agent = new Agent(name, port, workDirectory, this.addresses, this.#options);
    this.workDirectories.add(workDirectory);
    this.processes.add(agent);
    return agent;
  }

  /** Starts a `mesarch` command against this cluster as a process of its own, to signal it or to read along. */
  cli(...args: string[]): MesarchProcess {
    const command = new MesarchProcess(args, { MESARCH_MASTERS: this.addresses.join(",") });
    this.processes.add(command);
    return command.start();
  }

  /** Runs one in this process. */
  async command(...args: string[]): Promise<CliResult> {
    return runCliInProcess(this.addresses, ...args);
  }

  async scheduler(options: TestSchedulerOptions = {}): Promise<TestScheduler> {
    const scheduler = await TestScheduler.start(this.addresses, options);
    this.#schedulers.add(scheduler);
    return scheduler;
  }

  /** Every running process plays its part: masters queue, agents are in and confirmed. */
  async whole(): Promise<void> {
    const masters = this.masters.filter(({ running }) => running).length;
    const agents = this.agents.filter(({ running }) => running).length;
    await this.untilJoined(masters, agents);
  }

  /** Makes it what it was at first, whatever a test did: all processes play their parts, and no framework or task is left. */
  override async heal(): Promise<void> {
    await super.heal();
    await this.whole();
    for (const { id, record } of await this.operator.frameworks()) {
      if (record?.standing?.$case !== "removedAt") await this.operator.teardownFramework(id);
    }
    await this.tasksEnded();
  }

  /** SIGKILL to these at once. */
  async kill(...members: readonly MesarchProcess[]): Promise<void> {
    for (const each of members) each.kill("SIGKILL");
    await Promise.all(members.map(({ exited }) => exited));
  }

  /** What the processes logged, in order of time, and what the leader believes: for the report of a failed test. */
  async story(): Promise<string> {
    const believed = await this.#believed().catch((error: unknown) => [String(error)]);
    const lines = [...this.processes].flatMap((each) => each.log.map((line) => ({ at: line.time, text: JSON.stringify(line) })));
    const other = [...this.processes].flatMap((each) =>
      each.stderr.items.filter((line) => !line.startsWith("{")).map((line) => `${each.args[0]}: ${line}`),
    );
    return [
      ...lines
        .sort((a, b) => (a.at < b.at ? -1 : 1))
        .map(({ text }) => text)
        .slice(-120),
      ...other.slice(-40),
      ...believed,
    ].join("\n");
  }

  async #believed(): Promise<string[]> {
    const options = { timeoutMs: 2_000 };
    const { tasks } = await this.operator.tasks({ finished: true, limit: 40 }, options);
    const agents = (await this.operator.agents(options)).map(({ id, record, connected, confirmed }) => ({
      id,
      at: record?.address,
      connected,
      confirmed,
    }));
    const rows = tasks.map(({ record, shownState, finished }) => ({
      task: record?.info?.taskId?.value,
      agent: record?.agentId,
      launch: record?.launchId,
      shownState,
      finished,
    }));
    return [...agents, ...rows].map((row) => JSON.stringify(row));
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#schedulers].map((scheduler) => scheduler.close()));
    await super[Symbol.asyncDispose]();
  }
}
