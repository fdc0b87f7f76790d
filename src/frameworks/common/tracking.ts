/** Connects a framework's state machine to its task tracker. */
import type { LaunchOrigin, TaskChange, TaskTracker } from "../../sdk/index.ts";
import type { Call } from "./machine-runner.ts";

/** Applies the tracker's changes until they cause no further ones, and appends its calls. Returns when the tracker is due again. */
export function drainTracker(tracker: TaskTracker, now: number, calls: Call[], apply: (change: TaskChange) => void): number | undefined {
  for (;;) {
    const output = tracker.take(now);
    for (const call of output.calls) calls.push(call);
    if (output.changes.length === 0) return output.wakeAt;
    for (const change of output.changes) apply(change);
  }
}

/**
 * Release 0.2.0 stored launches without their offers. An offer that is older than all others of the generation takes their place.
 * The real one needs no rescinding, because it ended with the term that stored the launch.
 */
export function earliestOrigin({ generation, frameworkId }: { readonly generation: number; readonly frameworkId: string }): LaunchOrigin {
  return { offerId: `${generation}-0-0-O0`, frameworkId };
}
