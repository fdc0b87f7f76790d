/** Finds a job's parents and dependent jobs, and decides when a parent holds a dependent job back. */
import { type ActiveRun, activeRunsOf, type Job, principalOf, type State } from "./state.ts";

/** Bounds the work of one step. With more dependent jobs, one of them is assumed to be starting. */
const MAX_CHECKED_CHILDREN = 200;

/** In the order of `spec.parents`. A parent that was removed is undefined. */
export function parentsOf(state: State, { definition: { spec, parentOwners } }: Job): (Job | undefined)[] {
  return (spec.parents ?? []).map((name, index) => {
    const parent = state.jobs.get(name);
    return parent !== undefined && principalOf(parent) === parentOwners?.[index] ? parent : undefined;
  });
}

/** The key in `State.children`. It has the owner, so a job inherits nothing from another principal's removed job of the same name. */
export function parentKey(name: string, principal: string): string {
  return `${name}/${principal}`;
}

export function childrenOf(state: State, job: Job): ReadonlySet<string> | undefined {
  return state.children.get(parentKey(job.name, principalOf(job)));
}

/** Returns a parent that keeps the job from starting. */
export function busyParentOf(state: State, job: Job): Job | undefined {
  return parentsOf(state, job).find((parent) => isBusy(state, parent));
}

/** A run that waits for an offer or a retry counts too, because its result belongs to the same round. */
export function isBusy(state: State, job: Job | undefined): boolean {
  return job !== undefined && activeRunsOf(state, job).some((active) => !isYielding(state, active));
}

export function isYielding(state: State, { yieldsUntil = -Infinity }: ActiveRun): boolean {
  return yieldsUntil > state.now.monotonic;
}

/** Makes the machine review each dependent job. */
export function wakeChildren(state: State, job: Job): void {
  const children = childrenOf(state, job);
  if (children !== undefined) state.sweeps.set(sweepKey(job), { names: children.values() });
}

export function hasStartingChild(state: State, job: Job): boolean {
  const children = childrenOf(state, job) ?? new Set<string>();
  if (state.sweeps.has(sweepKey(job)) || children.size > MAX_CHECKED_CHILDREN) return true;
  return children.values().some((name) => state.jobs.get(name)!.state.runs.some(({ launch }) => launch?.startedAt === undefined));
}

function sweepKey({ definition }: Job): string {
  return `children/${definition.uid}`;
}
