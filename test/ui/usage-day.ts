/** A day of usage of a web service, as the services framework would report it. */
import type { RolloutMark, UsageView } from "../../src/frameworks/services/features/usage/usage-view.ts";

const STEP_MS = 300_000;
const STEPS = 288;
/** Nothing was measured in these intervals. */
const GAP = { from: 80, to: 90 };

/** It has a daily peak, a gap in intervals 80 to 89, and a burst of errors in interval 180. Each instance is meant to have 0.5 CPUs and 256 MiB. */
export function usageDay(endMs: number, rollouts: readonly RolloutMark[]): UsageView {
  const series = (valueAt: (index: number) => number) =>
    Array.from({ length: STEPS }, (_, index) => (index >= GAP.from && index < GAP.to ? null : valueAt(index)));
  const noise = (index: number) => 1 + 0.06 * Math.sin(index * index);
  const load = (index: number) => 30 + 170 * Math.sin((Math.PI * (index + 40)) / STEPS) ** 4;
  const instances = (index: number) => Math.max(2, Math.ceil(load(index) / 40));
  return {
    from: endMs - STEPS * STEP_MS,
    stepMs: STEP_MS,
    cpus: series((index) => (load(index) * noise(index + 1)) / 120),
    memoryBytes: series((index) => instances(index) * (120 + (index % 180) / 2.5) * 2 ** 20),
    requestsPerSecond: series((index) => load(index) * noise(index)),
    errorsPerSecond: series((index) => (index === 180 ? 6 : index === 179 ? 2.5 : index % 47 === 0 ? 0.1 : 0)),
    instances: series(instances),
    rollouts,
  };
}
