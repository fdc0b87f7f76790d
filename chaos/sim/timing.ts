/** Draws the times of faults and commands. */
import type { Chance } from "./world/chance.ts";
import { healAt, type Plan, QUIET_MS } from "./plan.ts";

/** Returns no times, except in the given share of the seeds. */
export function drawTimes(plan: Plan, chance: Chance, share: number, intervalsMs: readonly number[]): number[] {
  if (!chance.happens(share)) return [];
  const intervalMs = chance.pick(intervalsMs);
  const times: number[] = [];
  for (let at = QUIET_MS + chance.between(0, intervalMs); at < healAt(plan); at += chance.between(0.3, 1.7) * intervalMs) times.push(Math.floor(at));
  return times;
}

export function byTime<T extends { readonly at: number }>(items: readonly T[]): T[] {
  return items.toSorted((a, b) => a.at - b.at);
}
