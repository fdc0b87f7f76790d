/** What runs on an agent, in the units in which it can be preempted (20.4). */
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { claimLimits } from "../../model/offers/claims.ts";
import { Resources } from "../../model/resources/resources.ts";
import { isExecutor } from "../../registry/tables.ts";
import { isPreemptible, resourcesOf } from "../../registry/tables/tasks.ts";
import { mayRun } from "../../registry/task-view.ts";
import { clusterClock, type MasterState } from "../state/state.ts";
import { graceOf } from "../tasks/delivery.ts";

/** A task that still runs this long after its grace period is stuck, and no claim waits for it. */
const EXIT_MARGIN_SECONDS = 10;

/** A command task, or an executor with all its tasks: only the end of an executor is certain to end a task in it. */
export interface Occupant {
  /** An executor comes last. */
  readonly records: readonly TaskRecord[];
  /** An executor without tasks counts as one. */
  readonly tasks: number;
  /** Cluster clock of the oldest launch. */
  readonly launchedAt: number;
  readonly resources: Resources;
  /** `leaving`: it is being killed, and will end soon. */
  readonly kind: "leaving" | "preemptible" | "protected";
}

/** Youngest first. */
export function occupantsOf(state: MasterState, now: number, agentId: string): Occupant[] {
  const { tables } = state;
  const live = Array.from(tables.agentIndex(agentId).launches, (launchId) => tables.tasks.get(launchId)!).filter(mayRun);
  const runs = Map.groupBy(live.reverse(), ({ runId, launchId }) => runId ?? launchId);
  return Array.from(runs.values(), (records) => occupantOf(state, clusterClock(state, now), records)).sort((a, b) => b.launchedAt - a.launchedAt);
}

function occupantOf(state: MasterState, clock: number, records: TaskRecord[]): Occupant {
  records.sort((a, b) => Number(isExecutor(a)) - Number(isExecutor(b)));
  return {
    records,
    tasks: Math.max(1, records.length - 1),
    launchedAt: records.at(-1)!.launchedAt,
    resources: records.reduce((sum, record) => sum.add(resourcesOf(record)), Resources.none),
    kind: kindOf(state, clock, records),
  };
}

function kindOf(state: MasterState, clock: number, records: readonly TaskRecord[]): Occupant["kind"] {
  const main = records.at(-1)!;
  const killedAt = main.kill?.at ?? removalTimeOf(state, main);
  if (killedAt !== undefined && graceOf(state, main) <= claimLimits.graceMs) {
    return clock <= killedAt + graceOf(state, main) / 1_000 + EXIT_MARGIN_SECONDS ? "leaving" : "protected";
  }
  // The priorities of tasks without a row are unknown.
  if (state.unaccounted.hasTasksOf(main.agentId, main.launchId)) return "protected";
  return records.every(isPreemptible) ? "preemptible" : "protected";
}

function removalTimeOf({ tables }: MasterState, { frameworkId }: TaskRecord): number | undefined {
  const standing = tables.frameworks.get(frameworkId)?.standing;
  return standing?.$case === "removedAt" ? standing.value : undefined;
}

export function launchIdsOf(occupants: readonly Occupant[]): Set<string> {
  return new Set(occupants.flatMap(({ records }) => records.map(({ launchId }) => launchId)));
}
