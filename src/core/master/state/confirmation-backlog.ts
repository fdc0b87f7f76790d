/** Work that concerns all agents waits while a new leader still opens their sessions (5.3). */
import type { MasterState } from "./state.ts";

/** It ends after two ping intervals in any case, so that streams which keep arriving cannot postpone that work for ever. */
export function hasConfirmationBacklog({ hasWaitingStreams, settings, startedAt }: MasterState, now: number): boolean {
  return hasWaitingStreams && now < startedAt + 2 * settings.agentPingIntervalMs;
}
