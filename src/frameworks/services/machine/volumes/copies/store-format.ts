/** Keeps release 0.3.0 from taking over a store for as long as one of its volumes has snapshots or guests, or awaits a backup's data. */
import { COPIES_FORMAT, keys, RECORD_FORMAT } from "../../records.ts";
import type { State } from "../../state.ts";

/** Call it before the record of a writer or the version of a guest is stored, and when one has been loaded. */
export function raiseFormat(state: State): void {
  if (state.copies.isFormatStored) return;
  state.copies.isFormatStored = true;
  if (!state.rollouts.isCanaryFormatStored) state.writes.push({ key: keys.format, value: String(COPIES_FORMAT) });
}

/** Call it before the writes are taken. The number goes first, because a term that still finds a writer raises it again. */
export function lowerFormat(state: State): void {
  const { copies, guests, features, writes } = state;
  if (!copies.isFormatStored || copies.writers.size > 0 || !guests.services.isEmpty) return;
  if (features.some((feature) => feature.needsCopiesFormat?.(state))) return;
  copies.isFormatStored = false;
  if (state.rollouts.isCanaryFormatStored) return;
  const position = writes.findLastIndex(({ key }) => key === keys.format) + 1;
  writes.splice(position, 0, { key: keys.format, value: String(RECORD_FORMAT) });
}
