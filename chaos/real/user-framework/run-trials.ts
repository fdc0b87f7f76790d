/** Repeats a failover or a restart after the other faults, as long as trials.ts needs that for a verdict. */
import { setTimeout as delay } from "node:timers/promises";
import { monotonicMs } from "../monotonic.ts";
import type { InterruptionKind } from "./activity.ts";
import { longRunningOf } from "./long-running.ts";
import { nextStep } from "./trials.ts";
import type { UserFramework } from "./user-framework.ts";

export interface TrialContext {
  readonly framework: UserFramework;
  readonly kind: InterruptionKind;
  /** Resolves when the fault is over. */
  readonly interrupt: () => Promise<void>;
  readonly tell: (line: string) => void;
  readonly signal: AbortSignal;
}

/** Two suffice, unless a change coincides with one. */
const MAX_TRIALS = 4;
const POLL_MS = 5_000;

export async function runTrials({ framework, kind, interrupt, tell, signal }: TrialContext): Promise<void> {
  if (!(await framework.awaitSubscription())) return;
  const faultsEndedAt = monotonicMs();
  let trials = 0;
  while (!signal.aborted) {
    const activity = await framework.activity();
    if (activity === undefined) return;
    const next = nextStep(activity, longRunningOf(activity), kind, faultsEndedAt);
    if (next.step === "done") return;
    if (next.step === "wait") {
      const waitMs = next.untilAt - activity.until;
      tell(`watching the tasks of your framework for ${Math.ceil(waitMs / 1_000)} s more`);
      await delay(Math.min(Math.ceil(waitMs), POLL_MS), undefined, { signal }).catch(() => {});
      continue;
    }
    if (trials === MAX_TRIALS) return;
    trials += 1;
    tell(`your framework has added or killed long-running tasks. One more ${kind} shows whether that was the cause`);
    await interrupt();
    if (!(await framework.awaitSubscription())) return;
  }
}
