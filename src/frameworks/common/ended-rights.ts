/** Finds the services or jobs that a revocation keeps from launching. Until a task ends, nothing else shows that. */
import type { HealthReport } from "../../core/model/workload-health.ts";
import type { OwnedTarget, User } from "../../sdk/index.ts";

const MAX_NAMES = 20;

/** Returns undefined if there are none. The user must be allowed to view all of `workloads`. */
export async function namesWithoutRights<T>(
  user: User,
  workloads: readonly T[],
  nameOf: (workload: T) => string,
  targetOf: (workload: T) => OwnedTarget,
): Promise<HealthReport["withoutRights"]> {
  const mayLaunch = await user.may("launch", workloads.map(targetOf));
  const names = workloads.filter((_, i) => mayLaunch[i] !== true).map(nameOf);
  return names.length === 0 ? undefined : { count: names.length, names: names.slice(0, MAX_NAMES) };
}
