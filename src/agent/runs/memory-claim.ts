/** Derives the memory reservation and limit of a run from its tasks. */
import { type AgentState, livingIn } from "../../core/agent/state.ts";
import type { MemoryClaim } from "../../core/interfaces/containers.ts";
import { limitsOfAll } from "./run-spec.ts";
import { sharedGroupOf } from "./shared-limits.ts";

/** Undefined for the tasks that share the limits of their group, because each of them may use the reservations of the others. */
export function memoryClaimOf(state: AgentState, runId: string): MemoryClaim | undefined {
  const run = state.runs.get(runId);
  const living = run === undefined ? [] : livingIn(run);
  if (living.length === 0 || living.some((task) => sharedGroupOf(task) !== undefined)) return undefined;
  const launches = living.flatMap(({ accepted }) => accepted.task ?? []);
  const parameters = launches.flatMap(({ container, executor }) => (container ?? executor?.container)?.docker?.parameters ?? []);
  return { ...limitsOfAll(launches), hasOwnOomScore: parameters.some(({ key, value }) => key === "oom-score-adj" && value !== "0") };
}
