/**
 * Dependent jobs. A parent only counts its completed runs, and each child compares that count with the one that it has seen. So no
 * write spans several jobs, and a takeover between a parent's end and its child's start loses nothing.
 */
import { MesarchError } from "../../../sdk/index.ts";
import { busyParentOf, parentKey, parentsOf } from "./parents.ts";
import type { DefinitionRecord } from "./records.ts";
import { triggerRun } from "./runs.ts";
import type { Job, State } from "./state.ts";

/** Bounds the search for a cycle. */
const MAX_ANCESTORS = 2_000;

export function hasCompletedFor(child: Job, parent: Job | undefined): boolean {
  return parent !== undefined && parent.state.completions > (child.state.seen?.[parent.definition.uid] ?? 0);
}

/** Whether every parent has completed a run since the job was last triggered. */
export function isReady(state: State, job: Job): boolean {
  const parents = parentsOf(state, job);
  return parents.length > 0 && !job.state.isPaused && parents.every((parent) => hasCompletedFor(job, parent));
}

/** The trigger waits for busy parents, so that it uses up their results too, and the next round starts in step. */
export function triggerIfReady(state: State, job: Job): void {
  if (!isReady(state, job) || busyParentOf(state, job) !== undefined) return;
  markSeen(state, job);
  triggerRun(state, job, "parents", state.now.wall);
}

/** Makes the job wait for new runs of its parents, except for those in `kept`. */
export function markSeen(state: State, job: Job, kept: readonly (Job | undefined)[] = []): void {
  const parents = parentsOf(state, job).filter((parent) => parent !== undefined);
  const countOf = (parent: Job): number => (kept.includes(parent) ? (job.state.seen?.[parent.definition.uid] ?? 0) : parent.state.completions);
  job.state.seen = parents.length === 0 ? undefined : Object.fromEntries(parents.map((parent) => [parent.definition.uid, countOf(parent)]));
  state.save(job);
}

export function link(state: State, definition: DefinitionRecord): void {
  for (const key of parentKeys(definition)) state.children.set(key, (state.children.get(key) ?? new Set<string>()).add(definition.spec.name));
}

export function unlink(state: State, definition: DefinitionRecord): void {
  for (const key of parentKeys(definition)) {
    const children = state.children.get(key);
    if (children?.delete(definition.spec.name) && children.size === 0) state.children.delete(key);
  }
}

export function parentKeys({ spec: { parents = [] }, parentOwners }: DefinitionRecord): string[] {
  return parents.map((name, index) => parentKey(name, parentOwners![index]!));
}

/** Throws "invalid". The message names only the job's own parent, because the caller may not be allowed to view the others. */
export function refuseCycle(state: State, { spec: { name, parents = [] }, owner }: DefinitionRecord): void {
  const children = state.children.get(parentKey(name, owner.principal));
  if (children === undefined) return;
  const visited = new Set<Job>();
  for (const parent of parents) {
    const pending = [state.jobs.get(parent)!];
    for (let current = pending.pop(); current !== undefined; current = pending.pop()) {
      if (children.has(current.name))
        throw new MesarchError("invalid", `parents: ${parent} depends on ${name}`, { remedy: "Remove a parent to break the cycle." });
      if (visited.has(current)) continue;
      if (visited.add(current).size > MAX_ANCESTORS) {
        throw new MesarchError("invalid", `parents: the job would have more than ${MAX_ANCESTORS} ancestors`, { remedy: "Split the chain of jobs." });
      }
      pending.push(...parentsOf(state, current).filter((job) => job !== undefined));
    }
  }
}
