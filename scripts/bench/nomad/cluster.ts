/** Three Nomad servers and some clients, each in its own process, in a temporary directory. */
import { chownSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../../src/cli/dev/local-process.ts";
import { descendants } from "../kit/processes.ts";
import { request } from "./api.ts";
import { address, agentConfig, agentEnvironment, type AgentSpec } from "./config.ts";

const SERVERS = 3;
const POLL_MS = 10;
const HEALTH_POLL_MS = 250;
const TIMEOUT_MS = 120_000;
const REAP_TIMEOUT_MS = 10_000;
/** Root runs Nomad as this user. An unprivileged client creates no mounts or cgroups, and its open API cannot start tasks as root. */
const NOBODY = 65_534;
const isRoot = process.getuid?.() === 0;

export interface Agent extends AgentSpec {
  readonly process: LocalProcess;
}

interface Node {
  readonly Status: string;
  readonly Drivers: { readonly raw_exec?: { readonly Healthy: boolean } } | null;
}

export class NomadCluster implements AsyncDisposable {
  readonly servers: readonly Agent[];
  readonly clients: readonly Agent[];
  readonly #directory = realpathSync(mkdtempSync(join(tmpdir(), "mesarch-nomad-")));
  readonly #onExit = (): void => this.#destroy();

  private constructor(agents: readonly Agent[]) {
    this.servers = agents.filter(({ role }) => role === "server");
    this.clients = agents.filter(({ role }) => role === "client");
    process.on("exit", this.#onExit);
  }

  static async start(clients: number): Promise<NomadCluster> {
    const agents: Agent[] = [];
    for (let n = 1; n <= SERVERS + clients; n += 1) {
      const [http, rpc, serf] = (await freePorts(3)) as [number, number, number];
      const role = n <= SERVERS ? "server" : "client";
      agents.push({ name: `${role}-${n}`, role, ports: { http, rpc, serf }, process: new LocalProcess() });
    }
    await using onFailure = new AsyncDisposableStack();
    const cluster = onFailure.use(new NomadCluster(agents));
    if (isRoot) chownSync(cluster.#directory, NOBODY, NOBODY);
    for (const server of cluster.servers) cluster.#spawn(server);
    // A client that registers before the leader has a signing key is refused, and waits 15 s or more to retry.
    const { http } = (await cluster.leader()).ports;
    await cluster.#poll("the leader has no signing key", HEALTH_POLL_MS, cluster.servers, async () => {
      return (await request<unknown[]>(http, "operator/keyring/keys")).body[0];
    });
    for (const client of cluster.clients) cluster.#spawn(client);
    await cluster.healthy();
    onFailure.move();
    return cluster;
  }

  /** Resolves with the first running server that reports itself as the leader. */
  leader(): Promise<Agent> {
    const running = this.servers.filter((server) => server.process.running);
    return this.#poll("no server leads", POLL_MS, running, async () => {
      const leaders = await Promise.all(running.map(({ ports }) => request<string>(ports.http, "status/leader?stale").catch(() => undefined)));
      return running.find(({ ports }, index) => leaders[index]?.body === address(ports.rpc));
    });
  }

  /** Resolves when all servers are healthy voters and all clients can run tasks. */
  async healthy(): Promise<void> {
    await this.#poll("the cluster is not healthy", HEALTH_POLL_MS, [...this.servers, ...this.clients], async () => {
      const { http } = (await this.leader()).ports;
      const health = await request<{ FailureTolerance: number }>(http, "operator/autopilot/health");
      const nodes = await request<Node[]>(http, "nodes");
      const ready = nodes.body.filter(({ Status, Drivers }) => Status === "ready" && Drivers?.raw_exec?.Healthy === true);
      return (health.body.FailureTolerance === 1 && ready.length === this.clients.length) || undefined;
    });
  }

  /** Starts a server that has exited, on its old data and ports. Resolves when it has caught up. */
  async restart(server: Agent): Promise<void> {
    const { index } = await request((await this.leader()).ports.http, "jobs");
    this.#spawn(server);
    await this.#poll(`${server.name} has not caught up`, HEALTH_POLL_MS, [server], async () => {
      return (await request(server.ports.http, "jobs?stale")).index >= index || undefined;
    });
    await this.healthy();
  }

  /** Kills children before their parents. Only then does their processor time count as this benchmark's and not as other load. */
  async [Symbol.asyncDispose](): Promise<void> {
    const children = (): number[] => this.clients.flatMap(({ process: { pid } }) => (pid === undefined ? [] : descendants(pid)));
    killAll(children());
    for (const deadline = Date.now() + REAP_TIMEOUT_MS; children().length > 0 && Date.now() < deadline;) await delay(HEALTH_POLL_MS);
    await Promise.all([...this.servers, ...this.clients].map((agent) => agent.process.end("SIGKILL")));
    this.#destroy();
  }

  /** Synchronous, so that it also works in an exit handler. Executors and tasks outlive their client by design, and are killed too. */
  #destroy(): void {
    process.off("exit", this.#onExit);
    for (const agent of [...this.servers, ...this.clients]) agent.process.kill("SIGKILL");
    // A process can start another one between the scan and the signal.
    const deadline = Date.now() + TIMEOUT_MS;
    for (let pids = this.#processes(); pids.length > 0 && Date.now() < deadline; pids = this.#processes()) killAll(pids);
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Returns the processes that work inside the cluster's directory and have inherited the environment of its agents. */
  #processes(): number[] {
    const belongs = (pid: string): boolean =>
      readlinkSync(`/proc/${pid}/cwd`).startsWith(this.#directory) &&
      readFileSync(`/proc/${pid}/environ`, "utf8").includes(`DOCKER_HOST=unix://${this.#directory}/`);
    return readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name) && unlessExited(() => belongs(name)))
      .map(Number);
  }

  #spawn(agent: Agent): void {
    const file = join(this.#directory, `${agent.name}.json`);
    writeFileSync(file, JSON.stringify(agentConfig(agent, this.servers, this.#directory)));
    if (isRoot) chownSync(file, NOBODY, NOBODY);
    const dropPrivileges = isRoot ? ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"] : [];
    agent.process.spawn({
      command: [...dropPrivileges, "nomad", "agent", `-config=${file}`],
      env: agentEnvironment(this.#directory, process.env["PATH"]),
      cwd: this.#directory,
      logFile: this.#logFile(agent),
    });
  }

  #logFile({ name }: Agent): string {
    return join(this.#directory, `${name}.log`);
  }

  /** Retries until `attempt` returns a value. Fails early, with the end of its log, if one of the `required` agents exits. */
  async #poll<T>(failure: string, intervalMs: number, required: readonly Agent[], attempt: () => Promise<T | undefined>): Promise<T> {
    let lastError = "";
    for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await delay(intervalMs)) {
      const exited = required.find((agent) => !agent.process.running);
      if (exited !== undefined) {
        const log = readFileSync(this.#logFile(exited), "utf8").trimEnd().split("\n").slice(-10).join("\n");
        throw new Error(`Nomad's ${exited.name}${isRoot ? `, run as user ${NOBODY},` : ""} exited:\n${log}`);
      }
      try {
        const result = await attempt();
        if (result !== undefined) return result;
      } catch (error) {
        lastError = `; last error: ${String(error)}`;
      }
    }
    throw new Error(`${failure} after ${TIMEOUT_MS / 1_000} s${lastError}`);
  }
}

function killAll(pids: readonly number[]): void {
  for (const pid of pids) unlessExited(() => process.kill(pid, "SIGKILL"));
}

/** Returns false if the action fails, as it does for a process that has exited or belongs to another user. */
function unlessExited(action: () => boolean): boolean {
  try {
    return action();
  } catch {
    return false;
  }
}
