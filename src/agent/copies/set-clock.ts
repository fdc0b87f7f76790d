/** The times by which a writer names and expires its snapshots. A jump of the host's clock must not cost it history (11.3). */
import type { VolumeSet } from "../../core/copies/set-record.ts";
import { generationOf, type SnapshotId, takenAtOf } from "../../core/model/volumes/copy-tasks.ts";
import type { Clock } from "../../util/async/clock.ts";

/** For one generation of one set. Both offsets are added to the monotonic clock. */
export class SetClock {
  readonly generation: number;
  readonly #clock: Clock;
  readonly #expiryOffset: number;
  #snapshotOffset: number = -Infinity;

  constructor(clock: Clock, { state, snapshots }: VolumeSet) {
    const inherited = snapshots.filter((id) => generationOf(id) < state.generation);
    this.generation = state.generation;
    this.#clock = clock;
    this.#expiryOffset = Math.max(0, ...inherited.map(takenAtOf)) - clock.now();
  }

  /** Inherited snapshots age only by the time that this process has counted, from the newest of them. */
  expiryTime(): number {
    return Math.min(this.#clock.wall(), this.#expiryOffset + this.#clock.now());
  }

  /** It keeps advancing after the clock was set back. Otherwise all new snapshots would be in one hour, of which a copy keeps only the first. */
  snapshotTime(): number {
    return Math.max(this.#clock.wall(), Math.floor(this.#snapshotOffset + this.#clock.now()));
  }

  noteSnapshot(id: SnapshotId): void {
    this.#snapshotOffset = takenAtOf(id) - this.#clock.now();
  }
}
