/**
 * Detects crash loops and slow starts. A takeover resets what is known of them, like the backoffs.
 *
 * A series of failures ends when an instance has run twice as long as the one that failed last. For example, a program crashes 45 s
 * after each start. Its third crash makes it a crash loop, also while it is ready, until an instance has run for 90 s. Instances that
 * fail before they are ready make a crash loop with the second failure, and end it by becoming ready.
 */
import type { UnstableIndexes } from "../../views.ts";
import { currentVersion, type FailureSeries, type Service, type State } from "../state.ts";
import type { Instance } from "./instance-state.ts";

const MAX_PROBATION_MS = 600_000;
/** Checks usually fail while a program starts, so that is no problem at first. */
const SLOW_START_MS = 15_000;

export function countFailure({ now, settings }: State, { service, record, wasReady }: Instance): void {
  const { index, runVersion, startedAt = now } = record;
  if (runVersion !== currentVersion(service).runVersion) return;
  const earlier = service.failureSeries.get(index);
  const lifetimeMs = now - startedAt;
  const continues = earlier?.runVersion === runVersion && (!wasReady || lifetimeMs < earlier.probationMs);
  const probationMs = wasReady ? Math.min(MAX_PROBATION_MS, Math.max(settings.stableMs, 2 * lifetimeMs)) : 0;
  service.failureSeries.set(index, { runVersion, failures: continues ? earlier.failures + 1 : 1, probationMs });
}

export function unstableIndexes(state: State, service: Service): UnstableIndexes {
  const open = [...openSeries(state, service)];
  const isSlow = ({ phase, isReady, record }: Instance): boolean =>
    (phase === "staging" || phase === "running") &&
    !isReady &&
    record.stopReason === undefined &&
    state.now - record.launch!.stagedAt >= SLOW_START_MS;
  return {
    restarting: open.map(([index]) => index),
    crashing: open.filter(([, { failures, probationMs }]) => failures >= (probationMs === 0 ? 2 : 3)).map(([index]) => index),
    slow: [...service.instances.values()].filter(isSlow).map(({ record }) => record.index),
  };
}

/** The series that have not ended, by index. */
export function openSeries({ now }: State, service: Service): Map<number, FailureSeries> {
  const open = new Map<number, FailureSeries>();
  if (service.failureSeries.size === 0) return open;
  const { runVersion } = currentVersion(service);
  for (const index of service.record.indexes) {
    const series = service.failureSeries.get(index);
    if (series?.runVersion === runVersion) open.set(index, series);
  }
  for (const { record, isReady } of service.instances.values()) {
    const probationMs = open.get(record.index)?.probationMs ?? Infinity;
    if (isReady && record.runVersion === runVersion && now - record.startedAt! >= probationMs) open.delete(record.index);
  }
  return open;
}
