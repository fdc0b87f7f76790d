/** Measures the progress of a rollout as a score that scaling neither raises nor lowers. */
import { endedAtCurrent } from "../instances/ended.ts";
import { currentVersion, type Service } from "../state.ts";
import type { Progress } from "./rollout-state.ts";
import { liveStep, needsStep } from "../rules/rollout-view.ts";

/** Rises when the step starts, when a new instance becomes available, and when one that has to leave is gone. */
export function scoreOf(service: Service, indexes: readonly number[], awaited: ReadonlySet<number> | undefined): number {
  if (needsStep(service)) return liveStep(service)?.state === "running" ? 1 : 0;
  const { runVersion } = currentVersion(service);
  const wanted = new Set(indexes);
  let score = endedAtCurrent(service).filter(({ index }) => wanted.has(index)).length;
  for (const { record, isAvailable } of service.instances.values()) {
    if (record.runVersion === runVersion && wanted.has(record.index)) score += Number(isAvailable);
    else if (awaited?.has(record.index) ?? true) score -= 1;
  }
  return score;
}

/**
 * Call this before the service gets the new `indexes`. Scaling starts and stops old instances, so only those that were already stopping
 * still count. The best score moves as far as the current one does.
 */
export function progressAfterScaling(service: Service, indexes: readonly number[]): Progress | undefined {
  const { progress, record, instances } = service;
  if (progress === undefined) return undefined;
  const stopping = new Set(instances.values().flatMap((each) => (each.record.stopReason === undefined ? [] : [each.record.index])));
  const awaited = progress.awaited?.intersection(stopping) ?? stopping;
  const hasWorked = record.proven[0] === currentVersion(service).runVersion;
  const lostGround = hasWorked ? progress.best - scoreOf(service, record.indexes, progress.awaited) : 0;
  return { ...progress, best: scoreOf(service, indexes, awaited) + lostGround, awaited };
}
