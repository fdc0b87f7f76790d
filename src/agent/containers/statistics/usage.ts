/** Reads the resource usage of processes from /proc, for hosts without control groups or without their accounting. */
import { readFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import type { RunUsage } from "../../../core/interfaces/containers.ts";
import { systemClock } from "../../../util/async/clock.ts";
import { inTurns } from "../../../util/async/in-turns.ts";
import { descendants, TICKS_PER_SECOND } from "../host/process-identity.ts";

interface ProcessUse {
  readonly userTicks: number;
  readonly systemTicks: number;
  readonly threads: number;
  readonly residentBytes: number;
}

const TURN_MS = 5;

/** Lists the processes by session. Each run has its own session. A host can have thousands of processes, so it reads them in turns. */
export async function processesBySession(): Promise<Map<number | undefined, number[]>> {
  const sessions = new Map<number, number | undefined>();
  const pids = (await readdir("/proc")).flatMap((name) => (/^\d+$/.test(name) ? Number(name) : []));
  await inTurns(systemClock, TURN_MS, pids, (pid) => sessions.set(pid, statOf(pid)?.[3]));
  return Map.groupBy(pids, (pid) => sessions.get(pid));
}

export function usageOfAll(pids: readonly number[]): RunUsage {
  return sumOf(pids.flatMap((pid) => useOf(pid) ?? []));
}

/**
 * Returns a value that changes whenever the process or a descendant is scheduled. It stays the same while they are blocked on an
 * unresponsive disk or file server. Returns undefined if the host has no scheduler statistics.
 */
export function schedulingFingerprint(pid: number): string | undefined {
  const own = schedulerStats(pid);
  return own && [own, ...descendants(pid).map(schedulerStats)].join();
}

function schedulerStats(pid: number): string | undefined {
  try {
    // schedstat is exact, while stat covers all threads. Kernels without scheduler statistics report zeros.
    const [schedstat, stat] = ["schedstat", "stat"].map((name) => readFileSync(`/proc/${pid}/${name}`, "latin1"));
    return schedstat!.startsWith("0 ") ? undefined : `${schedstat} ${stat}`;
  } catch {
    return undefined;
  }
}

/** Returns the fields that follow the name, or undefined if the process does not exist. */
function statOf(pid: number): number[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The name, field 2, may hold spaces and parentheses; the fields after it do not.
    return stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .map(Number);
  } catch {
    return undefined;
  }
}

/** Returns undefined if the process does not exist. */
function useOf(pid: number): ProcessUse | undefined {
  const fields = statOf(pid);
  if (fields === undefined) return undefined;
  try {
    // The times include those of children that have exited.
    const [user = 0, system = 0, childrenUser = 0, childrenSystem = 0] = fields.slice(11, 15);
    const resident = /^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1] ?? 0;
    return {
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
