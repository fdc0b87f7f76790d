/** Decides the health of a job from its view. The first rule that applies gives the state and the reason. */
import type { Health } from "../../core/model/workload-health.ts";
import type { HistoryEntry, Outcome } from "./machine/records.ts";
import type { JobView } from "./machine/views.ts";

type Facts = Omit<JobView, "health">;

const OUTCOMES: Readonly<Record<Outcome, string>> = {
  succeeded: "succeeded",
  failed: "failed",
  timed_out: "timed out",
  killed: "was killed",
  missed: "was missed",
  skipped: "was skipped",
  unknown: "has an unknown outcome",
};

export function withHealth<View extends Facts>(view: View): View & { readonly health: Health } {
  return { ...view, health: blocked(view) ?? hung(view) ?? unsuccessful(view) ?? { state: "healthy", reason: progressOf(view) } };
}

function blocked({ isPaused, removedParents = [], runs }: Facts): Health | undefined {
  if (isPaused) return { state: "suspended", reason: "it is paused" };
  if (removedParents.length > 0) return { state: "down", reason: `it cannot run, because its parent ${removedParents[0]} was removed` };
  const failed = runs.find(({ launchFailure }) => launchFailure !== undefined);
  if (failed !== undefined) return { state: "waiting", reason: `run ${failed.run} has not started: ${failed.launchFailure}` };
  const late = runs.find(({ isLate }) => isLate === true);
  return late && { state: "waiting", reason: `run ${late.run} has not started: ${late.message}` };
}

function hung({ runs, successCount }: Facts): Health | undefined {
  const active = runs.find(({ seemsHung }) => seemsHung === true);
  if (active === undefined) return undefined;
  const evidence = successCount === 0 ? "the job has never succeeded" : "it has lasted far longer than the recent successful runs";
  const remedy = "end it with mesarch cron kill, and give the job a time limit";
  return { state: "failing", reason: `run ${active.run} seems to hang: it keeps later runs from starting, and ${evidence}; ${remedy}` };
}

function unsuccessful({ runs, last, errorsSinceLastSuccess: errors }: Facts): Health | undefined {
  if (errors > 0) {
    const hasCause = last !== undefined && last.outcome !== "skipped" && last.outcome !== "missed";
    const series = errors > 1 ? ` (${errors} unsuccessful runs in a row)` : "";
    const state = errors === 1 && last?.outcome === "killed" ? "degraded" : "failing";
    return { state, reason: `${hasCause ? describe(last) : "the last run that started did not succeed"}${series}` };
  }
  const lost = runs.find(({ state }) => state === "unreachable");
  if (lost !== undefined) return { state: "degraded", reason: `the agent of run ${lost.run} on ${lost.host} is unreachable` };
  if (last?.willRetry === true) return { state: "degraded", reason: `${describe(last)}; it is being retried` };
  return last?.outcome === "missed" && runs.length === 0 ? { state: "degraded", reason: describe(last) } : undefined;
}

function progressOf({ runs: [active], last }: Facts): string {
  if (active !== undefined) return `run ${active.run} is in progress`;
  return last === undefined ? "it has not run yet" : describe(last);
}

function describe({ run, outcome, message }: HistoryEntry): string {
  return `run ${run} ${OUTCOMES[outcome]}${message && outcome !== "succeeded" ? `: ${message}` : ""}`;
}
