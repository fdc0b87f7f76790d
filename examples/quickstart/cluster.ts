/** The cluster under the quickstart: a `mesarch dev` of its own, and what is needed to kill parts of it. */
import { existsSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { removeTree } from "../../src/util/files/remove-tree.ts";
import { endAbandonedRuns } from "../../src/cli/abandoned-runs.ts";
import { INGRESS } from "../../src/cli/dev/dev-ingress.ts";
import { freeBasePort, freeTaskPorts } from "../../src/cli/dev/free-ports.ts";
import { LocalProcess } from "../../src/cli/dev/local-process.ts";
import { Haproxy } from "../../src/ingress/haproxy/process.ts";
import { ApiClient, type Leader, OperatorClient } from "../../src/sdk/index.ts";
import { STEP_TIMEOUT_MS } from "./timeout.ts";

interface Process {
  readonly name: string;
  readonly address: string;
  readonly pid?: number;
}

/** An agent that was killed, once it is there again. */
export interface Return {
  readonly afterMs: number;
  readonly tasks: number;
}

/** `mesarch dev` ends sooner by itself: tasks within 10 s, then processes. */
const STOP_TIMEOUT_MS = 60_000;
const FORCE_MS = 5_000;

export class QuickstartCluster {
  readonly directory = mkdtempSync(join(tmpdir(), "mesarch-quickstart-"));
  readonly basePort: number;
  /** As many masters as agents, and as etcd members. */
  readonly size: number;
  readonly operator: OperatorClient;
  /** Fires when the cluster has ended, told to or not. */
  readonly lost: AbortSignal;
  readonly #dev = new LocalProcess();
  readonly #unref: () => void;
  /** For an end of ours that nobody ordered; the rest is done by `mesarch dev` itself. */
  readonly #onExit = (): void => void this.#dev.kill("SIGTERM");

  private constructor(program: readonly string[], basePort: number, taskPorts: string, size: number) {
    this.basePort = basePort;
    this.size = size;
    this.operator = new OperatorClient({ masters: this.masters, timeoutMs: STEP_TIMEOUT_MS });
    const flags = [`--masters=${size}`, `--agents=${size}`, `--etcd=${size}`, `--base-port=${basePort}`, `--task-ports=${taskPorts}`, `--data-dir=${this.directory}`, "--no-keep-tasks"];
    const child = this.#dev.spawn({ command: [...program, "dev", ...flags], env: process.env, logFile: join(this.directory, "dev.log"), outlivesUs: true });
    this.#unref = () => child.unref();
    const lost = new AbortController();
    this.lost = lost.signal;
    void this.#dev.exited.then(() => lost.abort(new Error(`the cluster has ended:\n${this.log()}`)));
    process.on("exit", this.#onExit);
  }

  /** Starts etcd, masters and agents. What was started is the caller's to stop, however far it came. */
  static async start(program: readonly string[], size: number): Promise<QuickstartCluster> {
    return new QuickstartCluster(program, await freeBasePort(size, size), await freeTaskPorts(), size);
  }

  /** Resolves when a leader serves and all agents are in. */
  async whole(signal: AbortSignal): Promise<void> {
    const late = AbortSignal.any([signal, AbortSignal.timeout(STEP_TIMEOUT_MS)]);
    while ((await this.operator.status({ signal: late })).agentsConfirmed < this.size) await delay(100, undefined, { signal: late });
  }

  get masters(): string[] {
    return Array.from({ length: this.size }, (_, index) => `127.0.0.1:${this.basePort + index}`);
  }

  /** Of `mesarch dev`. */
  get supervisor(): number | undefined {
    return this.#dev.pid;
  }

  /** What runs now. */
  processes(): Process[] {
    const path = join(this.directory, "processes.json");
    return existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Process[]) : [];
  }

  /** SIGKILL. Returns the names of what was killed. */
  kill(...names: readonly string[]): string[] {
    const victims = this.processes().filter(({ name, pid }) => names.includes(name) && pid !== undefined);
    for (const { pid } of victims) process.kill(pid!, "SIGKILL");
    return victims.map(({ name, pid }) => `${name} (pid ${pid})`);
  }

  /** A client of a built-in framework. Its calls wait through a restart of the framework. */
  api(name: "services" | "cron"): ApiClient {
    return new ApiClient({ name, operator: this.operator, timeoutMs: STEP_TIMEOUT_MS });
  }

  get dnsServer(): string {
    return this.processes().find(({ name }) => name === "services")!.address;
  }

  /** Undefined if HAProxy is not installed. */
  get ingress(): string | undefined {
    return this.processes().find(({ name }) => name === INGRESS)?.address;
  }

  get masterNames(): string[] {
    return Array.from({ length: this.size }, (_, index) => `m${index}`);
  }

  async leader(signal: AbortSignal): Promise<Leader> {
    return this.operator.nextLeader(undefined, { signal });
  }

  /** Resolves when an agent's process has taken the place of the one killed and is confirmed by the leader. */
  async agentBack(name: string, killed: number | undefined, signal: AbortSignal): Promise<Return> {
    const started = performance.now();
    const late = AbortSignal.any([signal, AbortSignal.timeout(STEP_TIMEOUT_MS)]);
    for (;;) {
      const pid = this.pid(name);
      // While the old process stands in the books the leader may not have noticed its death.
      const agents = pid === undefined || pid === killed ? [] : await this.operator.agents({ signal: late });
      const address = this.processes().find((each) => each.name === name)?.address;
      const agent = agents.find(({ record, confirmed }) => confirmed && record?.address === address);
      if (agent !== undefined) return { afterMs: performance.now() - started, tasks: agent.tasks };
      await delay(50, undefined, { signal: late });
    }
  }

  pid(name: string): number | undefined {
    return this.processes().find((each) => each.name === name)?.pid;
  }

  log(): string {
    const path = join(this.directory, "dev.log");
    return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(-20).join("\n") : "";
  }

  /** Ends the tasks, then everything else, and removes the directory. Rejects when something is left. */
  async stop(): Promise<void> {
    process.off("exit", this.#onExit);
    this.operator[Symbol.dispose]();
    await this.#dev.end("SIGTERM", STOP_TIMEOUT_MS);
    // Nothing is left to do unless `mesarch dev` itself was killed.
    for (const { name, pid } of this.processes()) if (pid !== undefined && isOurs(name, pid, this.masters)) process.kill(pid, "SIGKILL");
    await new Haproxy(join(this.directory, INGRESS)).stop(0);
    const agents = Array.from({ length: this.size }, (_, index) => join(this.directory, `agent-${index}`));
    const { left } = await endAbandonedRuns(agents, FORCE_MS);
    if (left > 0) throw new Error(`${left} tasks could not be ended; their sandboxes are in ${this.directory}`);
    await removeTree(this.directory);
  }

  /** Lets it run on after this process. */
  leave(): void {
    process.off("exit", this.#onExit);
    this.operator[Symbol.dispose]();
    this.#unref();
  }
}

/** The pid of a process that ended may be a stranger's by now. */
function isOurs(name: string, pid: number, masters: readonly string[]): boolean {
  const flags = [`--name=${name}`, `--hostname=${name}`, `--masters=${masters.join(",")}`];
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").some((arg) => flags.includes(arg));
  } catch {
    return false;
  }
}
