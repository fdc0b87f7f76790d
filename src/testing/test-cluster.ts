/** A cluster of real processes on loopback. A process that a test kills stays down until the test starts it again. */
import { once } from "node:events";
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { agentHosts, LOOPBACK } from "../cli/dev/agent-hosts.ts";
import { agentFlags, masterFlags, OPEN } from "../cli/dev/daemon-flags.ts";
import { LocalProcess } from "../cli/dev/local-process.ts";
import type { Grant } from "../core/model/access/caller.ts";
import { OperatorClient } from "../sdk/operator/operator.ts";
import { accountName } from "../util/files/account-name.ts";
import { enrolByToken } from "../security/enrolment.ts";
import { saveIdentity } from "../security/identity-file.ts";
import { MesarchError } from "../util/base/errors.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../util/programs/run-program.ts";
import { childEnv, Daemon, nodeCommand } from "./daemon.ts";
import { Launcher } from "./launcher.ts";
import { checkOptions } from "../sdk/unknown-options.ts";
import { CLUSTER_KEYS, type Settings, settingsOf, type TestClusterOptions } from "./options.ts";
import { acquirePorts, releasePorts } from "./port-pool.ts";

const DEFAULT_RESOURCES = "cpus:4;mem:4096;disk:4096";
const TASK_PORTS = 32;
const TOKEN_LIFE_MS = 24 * 3_600_000;
const LOG_TAIL_LINES = 10;

export interface TestAgent {
  /** `agent-0`, `agent-1` and so on. */
  readonly name: string;
  /** The agent id, as in offers and updates. */
  readonly id: string;
  readonly hostname: string;
  readonly workDirectory: string;
}

export interface TestIdentityOptions {
  /** Default `framework`. */
  readonly kind?: "framework" | "reader" | "viewer" | "operator" | "admin";
  /** Default for a framework: `*` and the principal's name. */
  readonly roles?: readonly string[];
  /** The users that it may run tasks as. Default for a framework: the account of this process. */
  readonly users?: readonly string[];
}

interface Agent extends Omit<TestAgent, "id"> {
  id: string;
  readonly daemon: Daemon;
}

/**
 * Starts etcd, masters and agents on free ports. Resolves when a master leads and all agents have registered.
 *
 *     await using cluster = await startTestCluster({ agents: 2 });
 *     await using session = await connectScheduler({ ...cluster.connection, framework: { name: "test" } });
 *     await cluster.killLeader();
 */
export function startTestCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  checkOptions("startTestCluster", options, CLUSTER_KEYS);
  return TestCluster.start(options);
}

export class TestCluster implements AsyncDisposable {
  /** Holds the data and logs, and may hold files of the test. It is removed with the cluster. */
  readonly directory: string;
  readonly #settings: Settings;
  readonly #launcher: Launcher<Daemon, Daemon>;
  readonly #agents: Agent[] = [];
  readonly #httpMasters: string[] = [];
  readonly #ports: number[] = [];
  readonly #reaper: LocalProcess = new LocalProcess();
  #adminIdentity: string | undefined;
  #identities: number = 0;
  #stopped: Promise<void> | undefined;

  private constructor(settings: Settings) {
    this.#settings = settings;
    this.#launcher = new Launcher({
      name: "test",
      timeoutMs: settings.timeoutMs,
      remedy: "If the test has killed or hung too many processes, call heal() first. Otherwise see logs().",
      checkDaemons: () => this.#checkDaemons(),
      updateReaper: (footprint) => this.#reaper.send(footprint),
    });
    this.directory = this.#launcher.directory;
  }

  /** @internal */
  static async start(options: TestClusterOptions): Promise<TestCluster> {
    const cluster = new TestCluster(settingsOf(options));
    try {
      await cluster.#start();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  /** The gRPC addresses of the masters, which are named `m0`, `m1` and so on. */
  get masters(): string[] {
    return this.#launcher.addresses;
  }

  /** The URLs of the masters' Mesos HTTP API. */
  get httpMasters(): string[] {
    return [...this.#httpMasters];
  }

  /** Options for `connectScheduler` and `OperatorClient`. On a secured cluster the identity is an admin's. */
  get connection(): { readonly masters: string[]; readonly identity: string | undefined } {
    return { masters: this.masters, identity: this.#adminIdentity };
  }

  /** A client with all permissions. The cluster closes it. */
  get operator(): OperatorClient {
    this.#launcher.checkRunning();
    return this.#launcher.operator;
  }

  get agents(): TestAgent[] {
    return this.#agents.map(({ name, id, hostname, workDirectory }) => ({ name, id, hostname, workDirectory }));
  }

  /** Creates an identity on a secured cluster, and returns the path for the `identity` option of the SDK. */
  async createIdentity(principal: string, options: TestIdentityOptions = {}): Promise<string> {
    checkOptions("TestCluster.createIdentity", options, { kind: true, roles: true, users: true });
    if (!this.#settings.secured) throw new MesarchError("invalid", "this cluster has no identities", { remedy: "Start it with secured: true." });
    const { kind = "framework", roles, users = kind === "framework" ? [accountName()] : undefined } = options;
    const grant: Grant = { kind, principal, roles, users };
    return this.#logIn(await this.operator.createToken(grant, TOKEN_LIFE_MS));
  }

  /** Waits until a master that is neither killed nor hung leads, and returns its name. */
  async leader(): Promise<string> {
    return (await this.#launcher.leader()).name;
  }

  /** Sends SIGKILL to the leader, and returns its name. */
  async killLeader(): Promise<string> {
    const leader = await this.#launcher.leader();
    await this.#kill([leader]);
    return leader.name;
  }

  /** Sends SIGSTOP to the leader, and returns its name. Its connections stay open. */
  async hangLeader(): Promise<string> {
    const leader = await this.#launcher.leader();
    leader.pause();
    return leader.name;
  }

  /** Makes the leader hand over to a standby, and returns the name of the new leader once the old one is a standby. */
  async stepDown(): Promise<string> {
    const { from } = await this.operator.stepDown();
    await this.#launcher.waitFor(`${from.name} as a standby`, async () =>
      (await this.operator.masters(this.#launcher.query)).find(({ name, role }) => name === from.name && role === "standby"),
    );
    return this.leader();
  }

  /** Sends SIGKILL to all masters at the same time. */
  async killMasters(): Promise<void> {
    await this.#kill(this.#launcher.masters);
  }

  /**
   * Sends SIGKILL to an agent's process. Its tasks keep running.
   *
   * @param agent its index, name or id.
   */
  async killAgent(agent: number | string = 0): Promise<void> {
    await this.#kill([this.#agent(agent).daemon]);
  }

  /** Sends SIGSTOP to an agent's process. Its tasks keep running. */
  hangAgent(agent: number | string = 0): void {
    this.#agent(agent).daemon.pause();
  }

  /** Kills an agent and starts it again. Resolves when it has reregistered, which requires a leader. */
  async restartAgent(agent: number | string = 0): Promise<void> {
    const restarted = this.#agent(agent);
    await this.#kill([restarted.daemon]);
    await this.#launcher.restartAgents([restarted.daemon]);
    await this.#untilRegistered([restarted]);
  }

  /** Sends SIGKILL to one etcd member, or to all of them. Their data is kept. */
  async killEtcd(member?: number): Promise<void> {
    this.#launcher.checkRunning();
    const { etcd } = this.#launcher;
    await Promise.all((member === undefined ? [...etcd.members.keys()] : [member]).map((index) => etcd.kill(index)));
    this.#launcher.updateReaper();
  }

  /** Continues the hung processes, without waiting for them to catch up. */
  resume(): void {
    this.#launcher.checkRunning();
    for (const daemon of this.#daemons) daemon.resume();
  }

  /** Undoes all faults. Resolves when a master leads, the others are standbys, and all agents have registered. */
  async heal(): Promise<void> {
    await this.#launcher.heal();
    await this.#untilRegistered(this.#agents);
  }

  /** The log of each master and agent, by name. */
  logs(): Record<string, string> {
    return Object.fromEntries(this.#daemons.map(({ name, log }) => [name, log]));
  }

  /** Kills all processes and tasks, and removes the directory. That also happens if the test process ends without calling it. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get #daemons(): Daemon[] {
    return [...this.#launcher.masters, ...this.#launcher.agents];
  }

  async #start(): Promise<void> {
    // Tasks of other users must be able to reach their sandboxes.
    await chmod(this.directory, 0o711);
    await this.#startReaper();
    await this.#launcher.launch({ members: this.#settings.etcd, dataDir: join(this.directory, "etcd") }, () => this.#setUp());
  }

  async #setUp(): Promise<void> {
    const { secured, timeoutMs } = this.#settings;
    const launcher = this.#launcher;
    const endpoints = `--etcd-endpoints=${launcher.etcd.endpoints.join(",")}`;
    const keyFile = join(this.directory, "authority.key");
    if (secured) await mesarch("authority", "key", keyFile);
    await this.#addMasters([endpoints, ...(secured ? [`--authority-key=${keyFile}`, "--require-security"] : [OPEN])]);
    await launcher.startDaemons(launcher.masters);
    if (secured) await this.#logInAdmin(keyFile, endpoints);
    launcher.operator = new OperatorClient({ ...this.connection, timeoutMs });
    await this.#addAgents(secured ? await this.#joinFlags() : [OPEN]);
    await launcher.startDaemons(launcher.agents);
    await launcher.untilJoined(launcher.masters.length);
    await this.#untilRegistered(this.#agents);
  }

  async #startReaper(): Promise<void> {
    const logFile = join(this.directory, "reaper.log");
    const child = this.#reaper.spawn({ command: nodeCommand("reaper"), env: childEnv(), logFile, channel: true, outlivesUs: true });
    this.#launcher.updateReaper();
    const isReady = await Promise.race([once(child, "message").then(() => true), this.#reaper.exited.then(() => false)]);
    if (!isReady) throw new MesarchError("internal", "the clean-up process of the test cluster did not start");
  }

  async #addMasters(flags: readonly string[]): Promise<void> {
    const { masters, secured, masterFlags: more } = this.#settings;
    for (let index = 0; index < masters; index++) {
      const [grpc, http] = (await this.#acquirePorts(2)) as [number, number];
      const args = [...masterFlags(`m${index}`, grpc, LOOPBACK, http), "--no-warm-up", "--allow-drills", ...flags, ...more];
      this.#launcher.masters.push(this.#newDaemon(`m${index}`, `${LOOPBACK}:${grpc}`, args));
      this.#httpMasters.push(`${secured ? "https" : "http"}://${LOOPBACK}:${http}`);
    }
  }

  async #addAgents(flags: readonly string[]): Promise<void> {
    const { agents } = this.#settings;
    for (const [index, { ip, hostname }] of (await agentHosts(agents.length)).entries()) {
      const { resources = DEFAULT_RESOURCES, attributes, flags: more = [] } = agents[index]!;
      const [grpc, http, ...taskPorts] = (await this.#acquirePorts(2 + (resources.includes("ports") ? 0 : TASK_PORTS))) as [number, number];
      const ports = taskPorts.length === 0 ? "" : `;ports:[${taskPorts.map((port) => `${String(port)}-${String(port)}`).join(",")}]`;
      const name = `agent-${index}`;
      const workDirectory = join(this.directory, name);
      const args = [...agentFlags(hostname, grpc, this.masters, ip, http), `--work-dir=${workDirectory}`, `--resources=${resources}${ports}`];
      args.push("--allow-drills", ...(attributes === undefined ? [] : [`--attributes=${attributes}`]), ...flags, ...more);
      const daemon = this.#newDaemon(name, `${ip}:${grpc}`, args);
      this.#agents.push({ name, id: "", hostname, workDirectory, daemon });
      this.#launcher.agents.push(daemon);
      this.#launcher.workDirectories.add(workDirectory);
    }
  }

  #newDaemon(name: string, address: string, args: readonly string[]): Daemon {
    const daemon = new Daemon(name, address, args, this.directory, () => this.#launcher.updateReaper());
    this.#launcher.processes.add(daemon);
    return daemon;
  }

  async #logInAdmin(keyFile: string, endpoints: string): Promise<void> {
    const token = await this.#launcher.waitFor("the masters to create a CA", () =>
      mesarch("token", "create", "admin", "admin", `--authority-key=${keyFile}`, endpoints),
    );
    this.#adminIdentity = await this.#launcher.waitFor("the admin's certificate", () => this.#logIn(token));
  }

  /** Creates a join token, and returns the flags with which agents use it. */
  async #joinFlags(): Promise<string[]> {
    const tokenFile = join(this.directory, "join.token");
    await writeFile(tokenFile, await this.operator.createToken({ kind: "agent", principal: "" }, TOKEN_LIFE_MS), { mode: 0o600 });
    return [`--join-token=${tokenFile}`, "--require-security"];
  }

  async #logIn(token: string): Promise<string> {
    const path = join(this.directory, `identity-${++this.#identities}.pem`);
    await saveIdentity(path, await enrolByToken(this.masters, token));
    return path;
  }

  async #acquirePorts(count: number): Promise<number[]> {
    const ports = await acquirePorts(count);
    this.#ports.push(...ports);
    return ports;
  }

  async #untilRegistered(agents: readonly Agent[]): Promise<void> {
    await this.#launcher.waitFor("the agents to register", async () => {
      const ids = await this.#launcher.confirmedAgents();
      for (const agent of agents) agent.id = ids.get(agent.daemon.address) ?? agent.id;
      return agents.every(({ daemon }) => ids.has(daemon.address));
    });
  }

  async #kill(daemons: readonly Daemon[]): Promise<void> {
    this.#launcher.checkRunning();
    await Promise.all(daemons.map((daemon) => daemon.crash()));
  }

  #agent(which: number | string): Agent {
    const agent = typeof which === "number" ? this.#agents[which] : this.#agents.find(({ name, id }) => name === which || id === which);
    if (agent !== undefined) return agent;
    throw new MesarchError("not_found", `the test cluster has no agent ${which}`, { remedy: "Pass the index, name or id of one of its agents." });
  }

  /** Throws if a daemon has exited by itself. */
  #checkDaemons(): void {
    const exited = this.#daemons.find(({ state, running }) => state === "running" && !running);
    if (exited === undefined) return;
    exited.state = "stopped";
    const tail = exited.log.trimEnd().split("\n").slice(-LOG_TAIL_LINES).join("\n");
    throw new MesarchError("unavailable", `${exited.name} has exited:\n${tail}`);
  }

  async #stop(): Promise<void> {
    try {
      await this.#launcher[Symbol.asyncDispose]();
      releasePorts(this.#ports);
    } finally {
      await this.#reaper.end("SIGKILL");
    }
  }
}

/** Runs a `mesarch` command, and returns its output. */
async function mesarch(...args: string[]): Promise<string> {
  const [program, ...rest] = nodeCommand("../cli/main");
  return (await runProgram(program!, [...rest, ...args], { timeoutMs: TOOL_TIMEOUT_MS, env: childEnv() })).stdout.trim();
}
