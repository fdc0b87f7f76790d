/**
 * Finds the runs whose work directory is lost, by their monitors (8.20). A monitor's arguments name its run's directory, and its
 * environment has its origin. Only /proc is read, because the directories of other agents may be on disks that hang.
 */
import { open, readdir, readFile, readlink } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { LeftoverRun, Leftovers, RunOrigin } from "../../core/interfaces/leftovers.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { isPresent } from "../util/is-present.ts";
import type { ControlGroups } from "./cgroups/control-groups.ts";
import { descendants, identify, isRunning, mayBeRunning, type ProcessIdentity, signalProcess } from "./host/process-identity.ts";
import { hasProcfs, processTable } from "./host/process-table.ts";
import { ledgerPath } from "./monitor/ledger.ts";
import { monitorScriptPath } from "./monitor/monitor-script.ts";
import { ORIGIN_VARIABLE, parseOrigin, UNKNOWN_ORIGIN } from "./monitor/run-origin.ts";
import { portsOfProcesses } from "./statistics/listeners.ts";

/** Their own grace periods were lost with the work directory. */
const GRACE_MS = 10_000;
const POLL_MS = 1_000;
const TURN_MS = 5;
/** Tasks choose the sizes of their arguments and environments, and the number of their processes. */
const MAX_STRINGS_BYTES = 128 * 1024;
const MAX_ENVIRONMENTS = 16;

export interface LeftoverRunsOptions {
  /** The directories of this agent's runs: those of tasks, and those that operators have launched. */
  readonly runs: string;
  readonly launched: string;
  readonly controlGroups: ControlGroups | undefined;
  /** Removes what an ended run has left in the host's network. */
  readonly leaveNetworks?: (runId: string) => Promise<void>;
  readonly clock: Clock;
  readonly onProblem: (runId: string, problem: unknown) => void;
}

interface Leftover {
  readonly run: LeftoverRun;
  readonly monitor: ProcessIdentity;
  /** Set once its end was requested. The processes are remembered, because some lose their parent before SIGKILL is due. */
  ending?: { readonly killAt: number; readonly processes: readonly ProcessIdentity[] };
}

export class LeftoverRuns implements Leftovers, Disposable {
  readonly #options: LeftoverRunsOptions;
  #leftovers: Leftover[] = [];
  #cancelPoll: (() => void) | undefined;

  constructor(options: LeftoverRunsOptions) {
    this.#options = options;
  }

  async find(isKnown: (runId: string) => boolean, onChange: (runs: readonly LeftoverRun[]) => void): Promise<readonly LeftoverRun[]> {
    for (const monitor of hasProcfs ? await sessionLeaders() : []) {
      const onProblem = (problem: unknown): undefined => void this.#options.onProblem(`of process ${monitor.pid}`, problem);
      const run = await this.#inspect(monitor.pid, isKnown).catch(unlessInaccessible).catch(onProblem);
      if (run !== undefined && isRunning(monitor)) this.#leftovers.push({ run, monitor });
    }
    this.#schedulePoll(onChange);
    return this.#leftovers.map(({ run }) => run);
  }

  end(runIds: readonly string[]): void {
    for (const leftover of this.#leftovers.filter(({ run, ending }) => ending === undefined && runIds.includes(run.runId))) {
      leftover.ending = { killAt: this.#options.clock.now() + GRACE_MS, processes: this.#processesOf(leftover) };
      this.#signal(leftover, "SIGTERM");
    }
  }

  [Symbol.dispose](): void {
    this.#cancelPoll?.();
  }

  /** Returns undefined unless the process is the monitor of such a run. */
  async #inspect(pid: number, isKnown: (runId: string) => boolean): Promise<LeftoverRun | undefined> {
    const [, script, runDirectory = ""] = await readStrings(pid, "cmdline");
    const runId = basename(runDirectory);
    if (!/^[0-9a-f]{32}$/.test(runId) || script !== monitorScriptPath(runDirectory) || isKnown(runId)) return undefined;
    // A task could imitate a monitor, but not as the agent's user and outside a container.
    if (!(await isOfOwnUser(pid))) return undefined;
    if (!(await sharesNamespace(pid, "pid")) || !(await sharesNamespace(pid, "net"))) return undefined;
    const { runs, launched } = this.#options;
    if (dirname(runDirectory) === launched && (await isPresent(ledgerPath(runDirectory)))) return undefined;
    // A monitor's working directory is its sandbox.
    const sandbox = await readlink(`/proc/${pid}/cwd`);
    const isDeleted = sandbox.endsWith(" (deleted)");
    const isOfOwnPath = [runs, launched].includes(dirname(runDirectory));
    // In another mount namespace, the same path can be the directory of another agent.
    const isMoved = !sandbox.startsWith(`${dirname(dirname(runDirectory))}/`);
    if (!isDeleted && !(isOfOwnPath && (isMoved || (await sharesNamespace(pid, "mnt"))))) return undefined;
    const processes = this.#pidsOf(runId, pid);
    const origin = await readOrigin(pid, processes);
    const listening = (await portsOfProcesses(processes.toReversed())).flatMap((port) => [port, port]);
    return { ...origin, ports: [...origin.ports, ...listening], runId, monitorPid: pid, isOfOwnPath };
  }

  #pidsOf(runId: string, monitorPid: number | undefined): number[] {
    const members = this.#options.controlGroups?.processesIn(runId) ?? [];
    return [...new Set([...(monitorPid === undefined ? [] : descendants(monitorPid)), ...members])];
  }

  /** Includes the monitor, which ignores SIGTERM. */
  #processesOf({ run, monitor, ending }: Leftover): ProcessIdentity[] {
    const isMonitored = isRunning(monitor);
    const present = this.#pidsOf(run.runId, isMonitored ? monitor.pid : undefined).flatMap((pid) => identify(pid) ?? []);
    const all = [...present, ...(ending?.processes.filter(isRunning) ?? []), ...(isMonitored ? [monitor] : [])];
    return [...new Map(all.map((each) => [each.pid, each])).values()];
  }

  #signal(leftover: Leftover, signal: NodeJS.Signals): void {
    for (const each of this.#processesOf(leftover)) {
      try {
        signalProcess(each, signal);
      } catch (problem) {
        this.#options.onProblem(leftover.run.runId, problem);
      }
    }
  }

  #schedulePoll(onChange: (runs: readonly LeftoverRun[]) => void): void {
    if (this.#leftovers.length === 0) return;
    this.#cancelPoll = this.#options.clock.after(POLL_MS, () => {
      const count = this.#leftovers.length;
      this.#leftovers = this.#leftovers.filter((leftover) => this.#poll(leftover));
      if (this.#leftovers.length < count) onChange(this.#leftovers.map(({ run }) => run));
      this.#schedulePoll(onChange);
    });
  }

  /** Returns false when the run has no process left. */
  #poll(leftover: Leftover): boolean {
    const { clock, controlGroups, leaveNetworks, onProblem } = this.#options;
    const { run, monitor, ending } = leftover;
    if (ending !== undefined && clock.now() >= ending.killAt) this.#signal(leftover, "SIGKILL");
    if (mayBeRunning(monitor) || this.#processesOf(leftover).length > 0) return true;
    // The agent of another directory may be alive, and still need the counters of the group.
    if (!run.isOfOwnPath && ending === undefined) return false;
    Promise.all([controlGroups?.remove(run.runId), leaveNetworks?.(run.runId)]).catch((problem: unknown) => onProblem(run.runId, problem));
    return false;
  }
}

/** Each monitor is a shell that leads a session. The subshells that copy its logs have the same arguments. */
async function sessionLeaders(): Promise<ProcessIdentity[]> {
  const pids = (await readdir("/proc")).flatMap((name) => (/^\d+$/.test(name) ? Number(name) : []));
  const leaders: number[] = [];
  await inTurns(systemClock, TURN_MS, pids, (pid) => processTable.fieldsOf(pid).session === String(pid) && leaders.push(pid));
  const shells: ProcessIdentity[] = [];
  for (const pid of leaders) {
    // Reading the arguments of any other process could wait for a page of a share that hangs.
    const identity = (await readFile(`/proc/${pid}/comm`, "latin1").catch(unlessInaccessible)) === "sh\n" ? identify(pid) : undefined;
    if (identity !== undefined) shells.push(identity);
  }
  return shells;
}

/** The real user counts too, because any user can start a setuid program with the arguments of a monitor. */
async function isOfOwnUser(pid: number): Promise<boolean> {
  const ids = /^Uid:\t(.*)$/m.exec(await readFile(`/proc/${pid}/status`, "latin1"))?.[1]?.split("\t");
  return ids?.every((id) => Number(id) === process.getuid?.()) === true;
}

async function readStrings(pid: number, name: "cmdline" | "environ"): Promise<string[]> {
  await using file = await open(`/proc/${pid}/${name}`);
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(MAX_STRINGS_BYTES), 0, MAX_STRINGS_BYTES, 0);
  // The last one is empty, or cut off.
  return buffer.toString("utf8", 0, bytesRead).split("\0").slice(0, -1);
}

async function sharesNamespace(pid: number, kind: string): Promise<boolean> {
  return (await readlink(`/proc/${pid}/ns/${kind}`)) === (await readlink(`/proc/self/ns/${kind}`));
}

/** The monitors of releases up to 0.5.0 have no origin. Their tasks have the ids in their environments, unless they have overwritten them. */
async function readOrigin(monitorPid: number, processes: readonly number[]): Promise<RunOrigin> {
  const recorded = (await environmentOf(monitorPid)).get(ORIGIN_VARIABLE);
  if (recorded) return parseOrigin(recorded);
  for (const pid of processes.slice(0, MAX_ENVIRONMENTS)) {
    const variables = await environmentOf(pid).catch(unlessInaccessible);
    const agentId = variables?.get("MESOS_AGENT_ID");
    if (agentId !== undefined) return { ...UNKNOWN_ORIGIN, agentId, taskId: variables?.get("MESOS_TASK_ID") ?? "" };
  }
  return UNKNOWN_ORIGIN;
}

async function environmentOf(pid: number): Promise<Map<string, string>> {
  const assignments = await readStrings(pid, "environ");
  return new Map(assignments.map((each) => [each.slice(0, each.indexOf("=")), each.slice(each.indexOf("=") + 1)]));
}

/** The process has exited, or belongs to another user. */
function unlessInaccessible(error: NodeJS.ErrnoException): undefined {
  if (["ENOENT", "ESRCH", "EACCES", "EPERM"].includes(error.code ?? "")) return undefined;
  throw error;
}
