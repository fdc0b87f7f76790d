/** While a new leader confirms many agents, pings and most offers wait (5.3). */
import type { MasterState } from "./state.ts";

/** Well below `limits.unconfirmedAgents`, so that postponed work does not overtake the last reports. */
export const BACKLOG_AGENTS = 100;

/** Without a confirmation for this long, the leader is waiting for the agents, and they are not waiting for it. */
const PROGRESS_MS = 2_000;

/** Beyond the first ping interval after the promotion, a backlog lasts only while agents are being confirmed. */
export function hasConfirmationBacklog({ pacing, agents, settings, startedAt }: MasterState, now: number): boolean {
  const { agentPingIntervalMs: intervalMs, agentPingTimeoutMs: timeoutMs } = settings;
  if (pacing.led.size < BACKLOG_AGENTS) return false;
  const elapsedMs = now - startedAt;
  // A postponed ping must not come close to the timeout.
  if (elapsedMs >= Math.min(2 * intervalMs, (timeoutMs - intervalMs) / 2)) return false;
  return elapsedMs < intervalMs || now - agents.lastConfirmedAt < PROGRESS_MS;
}
