/** What goes through networks that are not those of the host, as the kernel counts it for each of them. */
import { readFileSync, readlinkSync } from "node:fs";
import type { RunUsage } from "../../ports/containers.ts";

/** As the columns of the file have them: received, then sent. */
const COUNTED = [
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

/** Of the network that a process is in, without its loopback; nothing where that is ours. */
export function trafficOf(pid: number): RunUsage {
  try {
    const [own, its] = ["self", pid].map((each) => readlinkSync(`/proc/${each}/ns/net`));
    return own === its ? {} : parseTraffic(readFileSync(`/proc/${pid}/net/dev`, "latin1"));
  } catch {
    return {};
  }
}

export function parseTraffic(text: string): RunUsage {
  const interfaces = [...text.matchAll(/^ *(\S+):(.*)$/gm)].filter(([, name]) => name !== "lo");
  const counts = interfaces.map(([, , numbers = ""]) => numbers.trim().split(/\s+/).map(BigInt));
  const total = (column: number): bigint => counts.reduce((sum, each) => sum + (each[column] ?? 0n), 0n);
  return Object.fromEntries(COUNTED.flatMap((name, column) => (name === undefined ? [] : [[name, total(column)]])));
}
