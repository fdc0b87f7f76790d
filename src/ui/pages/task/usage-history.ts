/** Turns an agent's samples into the series of the charts. CPU usage is a rate, so it takes two samples. */
import type { UsageSample } from "../../../core/model/browser/task-relay.ts";

export interface UsagePoint extends UsageSample {
  /** CPUs in use since the previous sample. */
  readonly cpusUsed: number | undefined;
}

export const SAMPLE_MS = 2_000;
/** Ten minutes. */
const MAX_POINTS = 300;
/** A longer pause between samples is drawn as a gap. */
const MAX_GAP_MS = 5 * SAMPLE_MS;

export function withSample(points: readonly UsagePoint[], sample: UsageSample): readonly UsagePoint[] {
  const last = points.at(-1);
  if (last?.atMs === sample.atMs) return points;
  // The agent's clock may have been set back.
  if (last === undefined || sample.atMs < last.atMs) return [{ ...sample, cpusUsed: undefined }];
  const elapsedMs = sample.atMs - last.atMs;
  const rate = ((sample.cpuSeconds ?? NaN) - (last.cpuSeconds ?? NaN)) / (elapsedMs / 1_000);
  const gap = elapsedMs > MAX_GAP_MS ? [{ atMs: last.atMs + 1, cpusUsed: undefined }] : [];
  return [...points, ...gap, { ...sample, cpusUsed: rate >= 0 ? rate : undefined }].slice(-MAX_POINTS);
}
