/** Keeps releases up to 0.7.0 from taking over a store for as long as one of its services has a canary (30.3). */
import { CANARY_FORMAT, keys, RECORD_FORMAT } from "../records.ts";
import { hasCanary } from "../rules/canary.ts";
import type { Service, State } from "../state.ts";

/** Call it before the record that begins the canary is stored, and when one has been loaded. */
export function keepEarlierReleasesOut(state: State, service: Service): void {
  const { rollouts } = state;
  rollouts.canaries.add(service);
  if (!rollouts.isCanaryFormatStored) state.writes.push({ key: keys.format, value: String(CANARY_FORMAT) });
  rollouts.isCanaryFormatStored = true;
}

/** Call it before the writes are taken. The number follows the record that ends the last canary. */
export function admitEarlierReleases({ rollouts, writes }: State): void {
  if (!rollouts.isCanaryFormatStored) return;
  for (const service of rollouts.canaries) {
    if (hasCanary(service)) return;
    rollouts.canaries.delete(service);
  }
  rollouts.isCanaryFormatStored = false;
  writes.push({ key: keys.format, value: String(RECORD_FORMAT) });
}
