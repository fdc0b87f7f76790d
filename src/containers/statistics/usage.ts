/** What processes use, from /proc: for hosts that have no control groups, or do not count there. */
import { readdirSync, readFileSync } from "node:fs";
import type { RunUsage } from "../../ports/containers.ts";
import { descendants, TICKS_PER_SECOND } from "../host/process-identity.ts";

interface ProcessUse {
  readonly session: number;
  readonly userTicks: number;
  readonly systemTicks: number;
  readonly threads: number;
  readonly residentBytes: number;
}

/** By the session that they belong to: each run has one of its own. */
export function usageBySession(): Map<number, RunUsage> {
  const processes = readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? (useOf(Number(name)) ?? []) : []));
  return new Map([...Map.groupBy(processes, ({ session }) => session)].map(([session, own]) => [session, sumOf(own)]));
}

export function usageOfAll(pids: readonly number[]): RunUsage {
  return sumOf(pids.flatMap((pid) => useOf(pid) ?? []));
}

/**
 * Changes whenever this process, or one that it started, is given a processor: who waits for a disk or a file server that does
 * not answer never is. Undefined where the host does not tell.
 */
export function turnsOf(pid: number): string | undefined {
  const own = turnsOfOne(pid);
  return own && [own, ...descendants(pid).map(turnsOfOne)].join();
}

function turnsOfOne(pid: number): string | undefined {
  try {
    // The one is exact, the other knows of all threads. Some kernels count nothing, which is told as zeros.
    const [turns, stat] = ["schedstat", "stat"].map((name) => readFileSync(`/proc/${pid}/${name}`, "latin1"));
    return turns!.startsWith("0 ") ? undefined : `${turns} ${stat}`;
  } catch {
    return undefined;
  }
}

/** Undefined for a process that is not there. */
function useOf(pid: number): ProcessUse | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The name, field 2, may hold spaces and parentheses; the fields after it do not.
    const fields = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .map(Number);
    // With those of its children that ended.
    const [user = 0, system = 0, childrenUser = 0, childrenSystem = 0] = fields.slice(11, 15);
    const resident = /^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1] ?? 0;
    return {
      session: fields[3]!,
      userTicks: user + childrenUser,
      systemTicks: system + childrenSystem,
      threads: fields[17]!,
      residentBytes: Number(resident) * 1024,
    };
  } catch {
    return undefined;
  }
}

function sumOf(processes: readonly ProcessUse[]): RunUsage {
  const total = (count: (use: ProcessUse) => number): number => processes.reduce((sum, use) => sum + count(use), 0);
  return {
    processes: processes.length,
    threads: total(({ threads }) => threads),
    cpusUserTimeSecs: total(({ userTicks }) => userTicks) / TICKS_PER_SECOND,
    cpusSystemTimeSecs: total(({ systemTicks }) => systemTicks) / TICKS_PER_SECOND,
    memRssBytes: BigInt(total(({ residentBytes }) => residentBytes)),
  };
}
