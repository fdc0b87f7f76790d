/** While a new leader confirms many agents, pings and most offers wait (5.3). */
import type { MasterState } from "./state.ts";

/** Well below `limits.unconfirmedAgents`, so that postponed work does not overtake the last reports. */
export const BACKLOG_AGENTS = 100;

/** It is false from one ping interval after the promotion on, or sooner if a delayed ping would come close to the timeout. */
export function hasConfirmationBacklog({ pacing, settings, startedAt }: MasterState, now: number): boolean {
  const { agentPingIntervalMs: intervalMs, agentPingTimeoutMs: timeoutMs } = settings;
  return pacing.led.size >= BACKLOG_AGENTS && now - startedAt < Math.min(intervalMs, (timeoutMs - intervalMs) / 2);
}
