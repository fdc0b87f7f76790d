/** Adds to the views of agents what preemption could free on them, for the explanation of a wait. */
import type { AgentView } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { Tables } from "../../registry/tables.ts";
import { isPreemptible, resourcesOf } from "../../registry/tables/tasks.ts";
import { mayRun } from "../../registry/task-view.ts";
import type { ViewFilter } from "../view-filter.ts";
import { withVisibleResources } from "../visible-resources.ts";

/** Yields before each task that it examines. */
export function* withPreemptible(tables: Tables, agents: AgentView[], filter: ViewFilter): Generator<undefined, AgentView[]> {
  if (tables.tasks.batchRows === 0) return agents;
  // The ids are copied at once, so that no task is newer than its agent's `used`.
  const launchIds = agents.map(({ id }) => [...tables.agentIndex(id).launches]);
  const views: AgentView[] = [];
  for (const [position, agent] of agents.entries()) {
    const records = launchIds[position]!.flatMap((id) => tables.tasks.get(id) ?? []).filter(mayRun);
    const visible = [...(yield* preemptibleByRole(records))].filter(([role]) => role === "*" || filter.role(role));
    const shares = visible.map(([role, sum]) => withVisibleResources({ role, resources: sum.toMesos() }, filter));
    views.push(shares.length === 0 ? agent : { ...agent, preemptible: { shares } });
  }
  return views;
}

/** An executor and its tasks count only if all of them can be preempted. */
function* preemptibleByRole(records: readonly TaskRecord[]): Generator<undefined, Map<string, Resources>> {
  const sums = new Map<string, Resources>();
  for (const run of Map.groupBy(records, ({ runId, launchId }) => runId ?? launchId).values()) {
    const canEnd = run.every(isPreemptible);
    for (const record of run) {
      yield;
      if (canEnd) sums.set(record.role, (sums.get(record.role) ?? Resources.none).add(resourcesOf(record)));
    }
  }
  return sums;
}
