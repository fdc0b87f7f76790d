import { exists, type ProcessFields, processTable } from "./process-table.ts";
import { SuspendedTime } from "./suspended-time.ts";

export { TICKS_PER_SECOND } from "./process-table.ts";

/**
 * Which process is meant: a pid alone is given to another process later. Holds within one boot only (see `bootId`).
 *
 * Processes are looked at synchronously: that keeps checking and signalling close together.
 */
export interface ProcessIdentity {
  readonly pid: number;
  /** As the process table tells it: on Linux field 22 of /proc/PID/stat, clock ticks after boot. */
  readonly startTime: string;
}

/** Name of the time since the host started. */
export function bootId(): string {
  return processTable.bootId();
}

/** Identity of whatever runs as `pid` now; undefined if nothing does, or only a zombie is left of it. */
export function identify(pid: number): ProcessIdentity | undefined {
  return identityOf(pid, processTable.fieldsOf(pid));
}

/** Undefined for a zombie. */
export function identityOf(pid: number, { state, threads = "1", startTime }: ProcessFields): ProcessIdentity | undefined {
  if (startTime === undefined) return undefined;
  // Only the first thread may have ended; then the process still runs.
  if (state === "X" || (state === "Z" && Number(threads) <= 1)) return undefined;
  return { pid, startTime };
}

const PF_EXITING = 0x4;

/** Whether the process has ended, or has begun to. The first process of a PID namespace kills the others before it becomes a zombie. */
export function isExiting(pid: number): boolean {
  const fields = processTable.fieldsOf(pid);
  return identityOf(pid, fields) === undefined || ((Number(fields.flags) & PF_EXITING) !== 0 && Number(fields.threads) <= 1);
}

const PF_FORKNOEXEC = 0x40;

/** False from a process's fork until it executes a program. Unlike its name, the program cannot change that. True if it has ended. */
export function hasExecuted(pid: number): boolean {
  return (Number(processTable.fieldsOf(pid).flags ?? 0) & PF_FORKNOEXEC) === 0;
}

const suspended = new SuspendedTime();
let ownStartMs: number | undefined;

/** When a process started, in milliseconds of this process's `performance.now()`: no wall clock can move it. */
export function startedAt({ startTime }: ProcessIdentity): number {
  ownStartMs ??= processTable.startMs(processTable.fieldsOf(process.pid).startTime!);
  return processTable.startMs(startTime) - ownStartMs - suspended.ms;
}

export function isRunning(identity: ProcessIdentity): boolean {
  return identify(identity.pid)?.startTime === identity.startTime;
}

/** Like `isRunning`, for a caller that would take false as a task's end. An agent without descriptors can check only the pid (8.21). */
export function mayBeRunning({ pid, startTime }: ProcessIdentity): boolean {
  const fields = processTable.fieldsOf(pid);
  return fields.isUnknown === true ? exists(pid) : identityOf(pid, fields)?.startTime === startTime;
}

/** Signals this very process; false, and nothing sent, if it is gone. Throws EPERM for someone else's process. */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals | number): boolean {
  return isRunning(identity) && send(identity.pid, signal);
}

/** Signals the group led by this process, or only the process while it leads none; false if it is gone. */
export function signalGroup(leader: ProcessIdentity, signal: NodeJS.Signals | number): boolean {
  return isRunning(leader) && (send(-leader.pid, signal) || send(leader.pid, signal));
}

/** Like `signalGroup`. A process that shares the group of its supervisor is signalled with its descendants in that group instead. */
export function signalOwnGroup(identity: ProcessIdentity, signal: number): boolean {
  if (isOfGroup(identity.pid, identity.pid)) return signalGroup(identity, signal);
  const group = Number(processTable.fieldsOf(identity.pid).group);
  const members = descendants(identity.pid).flatMap((pid) => (isOfGroup(pid, group) && identify(pid)) || []);
  if (!signalProcess(identity, signal)) return false;
  for (const member of members) signalProcess(member, signal);
  return true;
}

/** Signals the group led by this process, and whatever else it has started and not left to others. */
export function signalTree(leader: ProcessIdentity, signal: NodeJS.Signals): void {
  if (!isRunning(leader)) return;
  const below = descendants(leader.pid);
  send(-leader.pid, signal);
  for (const pid of below) send(pid, signal);
}

/**
 * Signals what is left of the session led by this process, which has ended; false if nothing is. Throws EPERM.
 *
 * Its pid is given to no other process while one of them runs. So a new process with that pid, or a group of that number
 * in another session, shows that they have all ended and who bears the number now is a stranger.
 */
export function signalRemains(leader: ProcessIdentity, signal: NodeJS.Signals): boolean {
  const { pid, startTime } = leader;
  if (!send(-pid, 0)) return false;
  const { startTime: present } = processTable.fieldsOf(pid);
  const isOurs = present === undefined ? processTable.hasMember(String(pid)) : present === startTime;
  return isOurs && send(-pid, signal);
}

/** Whether this process is of the process group `group`. */
export function isOfGroup(pid: number, group: number): boolean {
  return processTable.fieldsOf(pid).group === String(group);
}

/** Of all its threads. Empty for a process that is not there. */
export function childrenOf(pid: number): number[] {
  return processTable.childrenOf(pid);
}

/** The device number of its terminal; 0 if it has none. */
export function terminalOf(pid: number): number {
  return Number(processTable.fieldsOf(pid).terminal ?? 0);
}

/** All that it has started and not left to others. */
export function descendants(pid: number): number[] {
  const found = [pid];
  for (const parent of found) found.push(...childrenOf(parent));
  return found.slice(1);
}

function send(target: number, signal: NodeJS.Signals | number): boolean {
  try {
    return process.kill(target, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw error;
  }
}
