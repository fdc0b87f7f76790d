/** A task's earlier states, for task listings. A state has one entry, however many consecutive updates reported it. */
import type { PastStates, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";

/** More states than a normal task goes through. The limit keeps a misbehaving agent from growing the row. */
const MAX_PAST_STATES = 10;

/** Returns the row's past states after `next` replaces its current status. */
export function pastStates({ status, past }: TaskRecord, next: TaskState): PastStates | undefined {
  const before = past?.states ?? [];
  if (status?.state === undefined || status.state === next || before.length === MAX_PAST_STATES) return past;
  const { state, timestamp = 0, healthy } = status;
  return { states: [...before, { state, timestamp, ...(healthy !== undefined && { healthy }) }] };
}
