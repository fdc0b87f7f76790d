/** Processes of this machine, told apart by what they are about and not by their names. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { identify, isOfGroup, isRunning, type ProcessIdentity, signalProcess } from "../../../src/agent/containers/host/process-identity.ts";
import { executorCommand } from "../cluster/programs.ts";

const LOOK_MS = 20;

/** Monitors and tasks of the agent with this work directory: they work in it, or are told of a file in it. */
export function tasksIn(workDirectory: string): ProcessIdentity[] {
  const inside = `${workDirectory}/`;
  return identities((pid) => workingDirectory(pid).startsWith(inside) || commandLine(pid).includes(inside));
}

export interface ExecutorProcess {
  readonly launch: string;
  readonly identity: ProcessIdentity;
}

/** Executors below the agent with this work directory: each works in the sandbox of its launch. */
export function executorsIn(workDirectory: string): ExecutorProcess[] {
  const program = executorCommand.at(-1)!;
  return tasksIn(workDirectory).flatMap((identity) => {
    const { pid } = identity;
    return commandLine(pid).includes(`${program}\0`) ? [{ launch: basename(workingDirectory(pid)), identity }] : [];
  });
}

export interface MonitorProcess {
  readonly launch: string;
  readonly identity: ProcessIdentity;
}

/** Monitors of the agent with this work directory: each is told the directory of its run. */
export function monitorsIn(workDirectory: string): MonitorProcess[] {
  return tasksIn(workDirectory).flatMap((identity) => {
    const [, program = "", run = ""] = commandLine(identity.pid).split("\0");
    // Subshells, such as the supervisors of log copiers, have the same command line, but lead no group.
    return program.endsWith("/monitor.sh") && isOfGroup(identity.pid, identity.pid) ? [{ launch: basename(run), identity }] : [];
  });
}

/** The containerd that the agent with this work directory started, if it runs. */
export function containerdIn(workDirectory: string): ProcessIdentity | undefined {
  return tasksIn(workDirectory).find(({ pid }) => commandLine(pid).startsWith("containerd\0"));
}

function identities(isMeant: (pid: number) => boolean): ProcessIdentity[] {
  const pids = readdirSync("/proc").map(Number).filter((pid) => Number.isInteger(pid) && pid !== process.pid);
  return pids.flatMap((pid) => (isMeant(pid) ? (identify(pid) ?? []) : []));
}

/** KILL to these, again until none is left: one that was about to fork left a child. False if time ran out. */
export async function endAll(find: () => readonly ProcessIdentity[], timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const left = find();
    if (left.length === 0) return true;
    if (performance.now() > deadline) return false;
    for (const each of left) signalProcess(each, "SIGKILL");
    await delay(LOOK_MS);
  }
}

/** KILL to one; false if it is still there after the time. A frozen one dies, too. */
export async function endOne(identity: ProcessIdentity, timeoutMs: number): Promise<boolean> {
  return endAll(() => (isRunning(identity) ? [identity] : []), timeoutMs);
}

/** KILL to the process group that this process leads, or has led until now. */
export function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // The group is empty.
  }
}

export interface Consumption {
  readonly rssMb: number;
  readonly descriptors: number;
}

/** Undefined if it is gone. */
export function consumption(pid: number): Consumption | undefined {
  try {
    const pages = Number(readFileSync(`/proc/${pid}/statm`, "latin1").split(" ")[1]);
    return { rssMb: Math.round((pages * 4096) / 2 ** 20), descriptors: readdirSync(`/proc/${pid}/fd`).length };
  } catch {
    return undefined;
  }
}

/** A signal is sent at once, and obeyed by each thread when it runs next. */
export function isStopped(pid: number): boolean {
  const threads = `/proc/${pid}/task`;
  return readdirSync(threads).every((thread) => /\) T /.test(readFileSync(`${threads}/${thread}/stat`, "latin1")));
}

function commandLine(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch {
    return "";
  }
}

function workingDirectory(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return "";
  }
}
