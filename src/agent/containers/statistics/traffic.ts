/** Reads the kernel's traffic counters for network namespaces other than the host's. */
import { readFileSync, readlinkSync } from "node:fs";
import type { RunUsage } from "../../../core/interfaces/containers.ts";

/** The columns of /proc/PID/net/dev: received, then sent. */
const COLUMNS = [
  "netRxBytes",
  "netRxPackets",
  "netRxErrors",
  "netRxDropped",
  ...Array<undefined>(4).fill(undefined),
  "netTxBytes",
  "netTxPackets",
  "netTxErrors",
  "netTxDropped",
] as const;

/** Returns the traffic of a process's network namespace, excluding loopback. The result is empty for the agent's own namespace. */
export function trafficOf(pid: number): RunUsage {
  try {
    const [own, other] = ["self", pid].map((each) => readlinkSync(`/proc/${each}/ns/net`));
    return own === other ? {} : parseTraffic(readFileSync(`/proc/${pid}/net/dev`, "latin1"));
  } catch {
    return {};
  }
}

export function parseTraffic(text: string): RunUsage {
  const interfaces = [...text.matchAll(/^ *(\S+):(.*)$/gm)].filter(([, name]) => name !== "lo");
  const counts = interfaces.map(([, , numbers = ""]) => numbers.trim().split(/\s+/).map(BigInt));
  const total = (column: number): bigint => counts.reduce((sum, each) => sum + (each[column] ?? 0n), 0n);
  return Object.fromEntries(COLUMNS.flatMap((name, column) => (name === undefined ? [] : [[name, total(column)]])));
}
