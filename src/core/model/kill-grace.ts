/** How long a task that is killed may take to end by itself. */
import type { KillPolicy, TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { parameterValues } from "./containers/container-requests.ts";
import { millisecondsOf } from "./duration.ts";

/** Longer than any task is waited for: a week. */
export const MAX_GRACE_MS = 7 * 24 * 60 * 60 * 1000;

/** Whole milliseconds, as they are stored; undefined when the policy names none. */
export function killGraceOf(policy: KillPolicy | undefined): number | undefined {
  const named = millisecondsOf(policy?.gracePeriod);
  return named === undefined ? undefined : Math.min(named, MAX_GRACE_MS);
}

/** The grace period that a task asks for: in its kill policy, or else with Docker's `stop-timeout`. */
export function taskGraceOf(task: Pick<TaskInfo, "killPolicy" | "container"> | undefined): number | undefined {
  return killGraceOf(task?.killPolicy) ?? parseStopTimeout(parameterValues(task?.container?.docker?.parameters, "stop-timeout").at(-1) ?? "");
}

/** Converts whole seconds to milliseconds; -1 asks for the longest grace period. Returns undefined for any other text. */
export function parseStopTimeout(text: string): number | undefined {
  if (text === "-1") return MAX_GRACE_MS;
  return /^\d{1,18}$/.test(text) ? Math.min(1000 * Number(text), MAX_GRACE_MS) : undefined;
}
