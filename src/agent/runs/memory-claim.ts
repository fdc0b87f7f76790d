/** Derives the memory reservation and limit of a run from its tasks. */
import { type AgentState, type AgentTask, livingIn } from "../../core/agent/state.ts";
import type { MemoryClaim } from "../../core/interfaces/containers.ts";
import { ownerOfTask } from "../../core/model/access/task-owner.ts";
import { instanceOf, isServiceInstance } from "../../core/model/task-name.ts";
import { limitsOfAll } from "./run-spec.ts";
import { sharedGroupOf, sharedLimitsOf } from "./shared-limits.ts";

/** A task that shares the limits of its group may use the reservations of the others, so it has the claim of the whole group. */
export function memoryClaimOf(state: AgentState, runId: string): MemoryClaim | undefined {
  const run = state.runs.get(runId);
  const living = run === undefined ? [] : livingIn(run);
  if (living.length === 0) return undefined;
  const group = sharedGroupOf(living[0]);
  const launches = living.flatMap(({ accepted }) => accepted.task ?? []);
  const parameters = launches.flatMap(({ container, executor }) => (container ?? executor?.container)?.docker?.parameters ?? []);
  const limits = group === undefined ? limitsOfAll(launches) : sharedLimitsOf(state, group);
  const hasOwnOomScore = parameters.some(({ key, value }) => key === "oom-score-adj" && value !== "0");
  return { ...limits, group, hasOwnOomScore, instance: instanceKeyOf(living[0]!) };
}

/** Any task can have the label of an instance, but the masters have verified its framework and its owner. */
function instanceKeyOf({ accepted: { framework, task } }: AgentTask): string | undefined {
  return isServiceInstance(task) ? JSON.stringify([framework?.id?.value, ownerOfTask(task), instanceOf(task)]) : undefined;
}
