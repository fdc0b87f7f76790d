/** The times of host checks (5.8). All of them follow from `hostCheckIntervalMs`. */
import type { MasterSettings } from "../step/settings.ts";

/** With more agents, the interval grows in proportion, so that the number of pings per second stays the same. */
const AGENTS_PER_INTERVAL = 500;

export function checksHosts(settings: Pick<MasterSettings, "hostCheckIntervalMs">): boolean {
  return settings.hostCheckIntervalMs > 0;
}

/** By default 1 s for up to 500 agents, 2 s for 1,000, and 15 s for 7,500 or more. */
export function pingIntervalMs(settings: Omit<MasterSettings, "policy">, agents: number): number {
  if (!checksHosts(settings)) return settings.agentPingIntervalMs;
  return Math.min(settings.agentPingIntervalMs, settings.hostCheckIntervalMs * Math.max(1, agents / AGENTS_PER_INTERVAL));
}

export function pongTimeoutMs(settings: Pick<MasterSettings, "hostCheckIntervalMs">): number {
  return settings.hostCheckIntervalMs / 4;
}

/** The kernel repeats a connection attempt after 1 s, so one lost packet never decides a probe. */
export function probeTimeoutMs(settings: Pick<MasterSettings, "hostCheckIntervalMs">): number {
  return 1.25 * Math.max(1_000, settings.hostCheckIntervalMs);
}
