/**
 * An agent with news *knocks* at all masters, so that the next leader opens its session before those of idle agents (5.3).
 *
 *   the agent has news, and                  it knocks
 *   no leader, as after a leader's crash     immediately
 *   a leader, which may hang or be cut off   if it still has news a second later
 *
 * A knock lasts until the agent withdraws it, so nothing is repeated, and an agent at rest sends nothing.
 */
import type { LinkId } from "./input.ts";
import type { AgentState } from "./state.ts";
import type { Step } from "./step.ts";

/** Under a working leader, an update is acknowledged well within this time. */
export const KNOCK_DELAY_MS = 1_000;

/** Call it when the agent may have got news or delivered it, and when it has lost its leader. */
export function reviewKnock(state: AgentState, step: Step): void {
  if (state.leader === undefined && !state.isKnocking) updateKnock(state, step);
  else state.deadlines.setEarlier("knock", step.now + KNOCK_DELAY_MS);
}

/** The deadline `knock`. */
export function updateKnock(state: AgentState, step: Step): void {
  if (hasNews(state) === state.isKnocking) return;
  state.isKnocking = !state.isKnocking;
  for (const link of state.links.keys()) sendKnock(state, step, link);
}

export function sendKnock({ isKnocking }: AgentState, step: Step, link: LinkId): void {
  step.say(link, 0, { $case: "knock", value: { hasNews: isKnocking } });
}

/** A fault and a preemption notice count for as long as they last, because each new leader must receive them. */
export function hasNews({ tasks, hasFault, preemption, hasDroppedMessage }: Readonly<AgentState>): boolean {
  if (hasFault || hasDroppedMessage || preemption?.killAt !== undefined) return true;
  return tasks.values().some(({ updates }) => updates.length > 0);
}
