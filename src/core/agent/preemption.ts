/** Reports to the leader whether the cloud is about to stop this host (17.7). The notice is not journaled: a new process reads it again. */
import { reviewKnock } from "./knock.ts";
import type { AgentState } from "./state.ts";
import type { Step } from "./step.ts";

/** Tasks that frameworks have not moved are killed this long before the host stops, so that they can shut down in order. */
const SHUTDOWN_MS = 15_000;

export function preemptionChanged(state: AgentState, step: Step, remainingMs: number | undefined): void {
  state.preemption = { killAt: remainingMs === undefined ? undefined : step.now + remainingMs - SHUTDOWN_MS };
  reportPreemption(state, step);
  reviewKnock(state, step);
}

/** Sends nothing unless the agent watches for notices and has read the metadata once. */
export function reportPreemption({ leader, preemption }: AgentState, step: Step): void {
  if (preemption === undefined || leader?.confirmed !== true) return;
  const deadlineMs = preemption.killAt === undefined ? undefined : Math.max(0, Math.floor(preemption.killAt - step.now));
  step.say(leader.link, leader.session, { $case: "preemption", value: { deadlineMs } });
}
