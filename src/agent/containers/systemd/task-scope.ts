/**
 * The systemd unit that holds everything of a root agent that outlives the agent's process:
 *
 *     mesarch.slice                      has the CPU weight and the protected memory of all tasks
 *     └── mesarch-tasks-<hash>.scope     transient and delegated; one per work directory
 *         ├── keeper                     keeper.sh
 *         ├── monitors                   the monitors, and the agent's helpers: containerd, Unbound and the isolation's watcher
 *         └── mesarch/<run id>           see control-groups.ts
 *
 * The agent's own unit thus stays empty between restarts. Before version 254, systemd cannot even start a service whose group has
 * limited groups below it.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { delay } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { startTimeout } from "../../../util/async/timeout.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { runProgram } from "../../../util/programs/run-program.ts";
import type { DelegatedUnit } from "../cgroups/control-groups.ts";
import { groupPath, members, weightOf } from "../cgroups/hierarchies.ts";
import { childrenOf } from "../host/process-identity.ts";
import { quote } from "../monitor/launch-script.ts";
import { hasSystemd, type ShutdownOptions, stopRunsSource } from "./shutdown.ts";

const KEEPER = readFileSync(new URL("./keeper.sh", import.meta.url), "utf8");
const SLICE = "mesarch.slice";
/** Version 2, then the hierarchies of version 1 that systemd manages. */
const HIERARCHIES = ["", "systemd", "unified", "cpu", "cpuacct", "memory", "pids", "devices", "blkio"];
/** At boot the scope waits for the units that it is ordered after, which have 90 s each by default. */
const START_TIMEOUT_MS = 120_000;
const CHECK_MS = 10_000;
const ENVIRONMENT = { PATH: SYSTEM_PATH };

export interface TaskScopeOptions extends ShutdownOptions {
  readonly workDirectory: string;
  /** The resources of all tasks together. */
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Their share could not be set; they run all the same. */
  readonly onProblem: (problem: unknown) => void;
}

export class TaskScope implements DelegatedUnit {
  readonly path: string;
  readonly #unit: string;
  readonly #options: TaskScopeOptions;
  /** The scope's directory in each hierarchy. Only some of them exist. */
  readonly #groups: readonly string[];
  #starting: Promise<void> | undefined;
  #hasShare = false;

  constructor(options: TaskScopeOptions, root = "/sys/fs/cgroup") {
    this.#options = options;
    this.#unit = unitName(options.workDirectory);
    this.path = join(SLICE, this.#unit);
    this.#groups = HIERARCHIES.map((name) => join(root, name, this.path));
  }

  /** Only root may create units and move processes between them. */
  static get isPossible(): boolean {
    return process.getuid?.() === 0 && hasSystemd();
  }

  /** Kills all that is left in the scope of a work directory, if it has one; systemd then removes its groups. Never rejects. */
  static async kill(workDirectory: string): Promise<void> {
    await systemctl("kill", "--signal=KILL", unitName(workDirectory)).catch(() => {});
  }

  /** In version 1, a container runtime also creates the scope's directory in hierarchies that the keeper has not prepared. */
  get monitorGroups(): string[] {
    return this.#groups.map((group) => join(group, "monitors")).filter((directory) => existsSync(directory));
  }

  /** Starts the scope, or only its keeper, unless they are running. Rejects with `unavailable` or a system error. */
  start(): Promise<void> {
    this.#starting ??= this.#start().finally(() => (this.#starting = undefined));
    return this.#starting;
  }

  /** Never rejects: the process may have ended, and runs just as well where it is. */
  async adopt(pid: number): Promise<void> {
    for (const group of this.monitorGroups) {
      if (!members(group).includes(pid)) await writeFile(join(group, "cgroup.procs"), String(pid)).catch(() => {});
    }
  }

  /** Until the signal fires, restarts a keeper that was killed, and adopts the processes that `findHelpers` returns, with their descendants. */
  async supervise(findHelpers: () => Promise<readonly number[]>, clock: Clock, signal: AbortSignal): Promise<void> {
    const adoptHelper = async (): Promise<void> => {
      for (const pid of await findHelpers()) await this.#adoptTree(pid);
    };
    try {
      for (;;) {
        await delay(CHECK_MS, signal, clock);
        // A scope that was stopped is started by the next launch, which also reports a failure.
        if (this.#directories().length > 0) await this.start().catch(() => {});
        await adoptHelper();
      }
    } finally {
      await adoptHelper();
    }
  }

  /** The parent moves first, so a child that it starts afterwards inherits the new group. */
  async #adoptTree(pid: number): Promise<void> {
    await this.adopt(pid);
    for (const child of childrenOf(pid)) await this.#adoptTree(child);
  }

  async #start(): Promise<void> {
    const [directory] = this.#directories();
    if (directory === undefined || !members(join(directory, "keeper")).some(isShell)) {
      // The directory can outlive the unit, in version 1.
      const isActive = directory !== undefined && (await systemctl("is-active", this.#unit).then(Boolean, () => false));
      const shell = ["/bin/sh", "-s", "mesarch-keeper"];
      await this.#spawnKeeper(isActive ? shell : ["systemd-run", ...this.#scopeArguments(), ...shell]);
      this.#hasShare &&= isActive;
    }
    if (!this.#hasShare) await this.#setShare().catch(this.#options.onProblem);
    this.#hasShare = true;
  }

  /** Sets the share of all tasks against the rest of the host, until the next boot. Rejects with the error of systemctl. */
  async #setShare(): Promise<void> {
    const { cpus, memoryBytes } = this.#options;
    await systemctl("set-property", "--runtime", SLICE, `CPUWeight=${weightOf(cpus)}`, `MemoryLow=${memoryBytes}`);
    await systemctl("set-property", "--runtime", this.#unit, `MemoryLow=${memoryBytes}`);
  }

  async #spawnKeeper([program, ...words]: readonly string[]): Promise<void> {
    const groups = this.#groups.join(" ");
    const keeper = spawn(program!, words, { cwd: "/", detached: true, env: ENVIRONMENT });
    await once(keeper, "spawn");
    keeper.unref();
    keeper.stdin.on("error", () => {}).end(`unit=${this.#unit} groups=${quote(groups)}\n${stopRunsSource(this.#options)}\n${KEEPER}`);
    const cancelTimeout = startTimeout(START_TIMEOUT_MS, () => keeper.kill("SIGKILL"));
    const [stdout, stderr] = await Promise.all([text(keeper.stdout), text(keeper.stderr)]).finally(cancelTimeout);
    if (stdout === "ready\n") return;
    throw new MesarchError("unavailable", `systemd did not start ${this.#unit}: ${stderr.trim() || "timed out"}`, {
      remedy: `See journalctl --unit ${this.#unit}.`,
    });
  }

  #scopeArguments(): string[] {
    const { workDirectory } = this.#options;
    const agentUnit = ownUnit();
    const properties = [
      "Delegate=yes",
      "TasksMax=infinity",
      // The keeper signals the tasks, once it has recorded why.
      "KillSignal=SIGCONT",
      "TimeoutStopSec=5min",
      // Units stop in reverse order: the agent first, so that it takes no more tasks, and networks and file systems last.
      ...(agentUnit === undefined ? [] : [`Before=${agentUnit}`]),
      "After=basic.target network.target network-online.target nss-lookup.target remote-fs.target",
    ];
    const description = `--description=Tasks of the mesarch agent in ${workDirectory}`;
    return [
      "--scope",
      "--quiet",
      "--collect",
      `--unit=${this.#unit}`,
      `--slice=${SLICE}`,
      description,
      ...properties.map((each) => `--property=${each}`),
    ];
  }

  #directories(): string[] {
    return this.#groups.filter((directory) => existsSync(directory));
  }
}

function unitName(workDirectory: string): string {
  const path = existsSync(workDirectory) ? realpathSync(workDirectory) : workDirectory;
  return `mesarch-tasks-${createHash("sha256").update(path).digest("hex").slice(0, 8)}.scope`;
}

/** Returns the system unit that this process belongs to. */
function ownUnit(): string | undefined {
  const groups = readFileSync("/proc/self/cgroup", "latin1");
  const path = groupPath(groups, "name=systemd") ?? groupPath(groups, "") ?? "";
  return path.split("/").find((name) => name.endsWith(".service") || name.endsWith(".scope"));
}

/** The keeper's `sleep` outlives it. */
function isShell(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/comm`, "latin1") === "sh\n";
  } catch {
    return false;
  }
}

function systemctl(...words: readonly string[]): Promise<unknown> {
  return runProgram("systemctl", words, { timeoutMs: START_TIMEOUT_MS });
}
