/** Memory, processor time and kinship of processes, as Linux tells them. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";

/** Resident memory in MiB, shared pages included. */
export function residentMb(pid: number): number {
  return kilobytes(`/proc/${pid}/status`, "VmRSS") / 1024;
}

/** The highest `residentMb` so far. */
export function peakResidentMb(pid: number): number {
  return kilobytes(`/proc/${pid}/status`, "VmHWM") / 1024;
}

/** Resident memory in MiB that no file backs. */
export function privateMb(pid: number): number {
  return kilobytes(`/proc/${pid}/status`, "RssAnon") / 1024;
}

const TICKS_PER_SECOND = 100;

/** Processor time used so far, in seconds. Does not depend on what else the machine does, as rates do. */
export function processorSeconds(pid: number): number {
  return ticks(pid, 2) / TICKS_PER_SECOND;
}

export function totalProcessorSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + processorSeconds(pid), 0);
}

/** The time that all cores have spent on any process or lost to the hypervisor, in seconds. */
export function busySeconds(): number {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, steal = 0] = read("/proc/stat").split(/\s+/).slice(1).map(Number);
  return (user + nice + system + irq + softirq + steal) / TICKS_PER_SECOND;
}

/** The processor time of a process and of all its descendants that have ended, in seconds. */
export function processorSecondsOfAll(pid: number): number {
  return ticks(pid, 4) / TICKS_PER_SECOND;
}

/** The first of: in programs, in the kernel, and both for children that have ended. */
function ticks(pid: number, count: number): number {
  // The name, in parentheses, may hold spaces: fields are counted after it.
  const fields = read(`/proc/${pid}/stat`).replace(/^.*\)/s, "").trim().split(" ");
  return fields.slice(11, 11 + count).reduce((sum, each) => sum + Number(each), 0);
}

/** The process's words; empty when it is gone. */
export function commandLine(pid: number): string[] {
  return read(`/proc/${pid}/cmdline`).split("\0").slice(0, -1);
}

/** Lowers the priority of a child that has a session of its own. Linux schedules either sessions or threads, so it sets both. */
export function lowerPriority(pid: number, nice: number): void {
  for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), nice);
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice));
  } catch {
    // The kernel does not group by session.
  }
}

/** All processes below this one. */
export function descendants(pid: number): number[] {
  const children = Map.groupBy(
    readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? [Number(name)] : [])),
    (each) => Number(/^PPid:\s+(\d+)/m.exec(read(`/proc/${each}/status`))?.[1]),
  );
  const below = (parent: number): number[] => (children.get(parent) ?? []).flatMap((child) => [child, ...below(child)]);
  return below(pid);
}

function kilobytes(file: string, field: string): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(read(file))?.[1] ?? 0);
}

function read(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
