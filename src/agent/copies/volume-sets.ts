/** The volume sets of this agent: orders the changes to each, and deletes the snapshots that nothing needs (21.3). */
import { CHECK_MS, expendableOf, isShort, nextSpaceCheckMs, surplusOf } from "../../core/copies/retention.ts";
import { beforeDropping } from "../../core/copies/rollback.ts";
import { nextSnapshotId, type SetRecord, type VolumeSet } from "../../core/copies/set-record.ts";
import type { SetKey, SnapshotStore } from "../../core/interfaces/snapshot-store.ts";
import type { SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import type { Clock } from "../../util/async/clock.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { CopyError } from "./problems.ts";
import { SetClock } from "./set-clock.ts";

const RETRY_MS = 30_000;
const STILL_FREEING = { code: "full", message: "the copy is short of space until its host has freed that of deleted snapshots" } as const;

export interface VolumeSetsOptions {
  readonly store: SnapshotStore<SetRecord>;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Whether this `read` task has not ended. */
  readonly isReading: (runId: string) => boolean;
  /** Ends a `read` task whose snapshot takes space that the application needs. */
  readonly evictReader: (runId: string) => void;
  /** A writer has given up snapshots for space. */
  readonly onShortage: (key: SetKey) => void;
  /** A writer has turned read-only, and needs the end of the tasks that use it. */
  readonly onReadOnly: (set: VolumeSet) => void;
  readonly onProblem: (key: SetKey, error: unknown) => void;
}

/** Snapshots that are being sent. */
interface Pin {
  readonly name: string;
  readonly snapshots: readonly SnapshotId[];
  readonly revoke: () => void;
}

export function nameOf({ role, id }: SetKey): string {
  return JSON.stringify([role, id]);
}

/** A method that changes a set must be called inside `exclusively`. */
export class VolumeSets {
  readonly store: SnapshotStore<SetRecord>;
  readonly #options: VolumeSetsOptions;
  readonly #queue = new KeyedQueue();
  readonly #pins = new Set<Pin>();
  /** Cancels the next check of a set, by its name. */
  readonly #checks = new Map<string, () => void>();
  readonly #clocks = new Map<string, { readonly key: SetKey; readonly clock: SetClock }>();

  constructor(options: VolumeSetsOptions) {
    this.#options = options;
    this.store = options.store;
  }

  /** Runs `work` when no other work has the volume's set. It receives the set as it is then. */
  exclusively<T>(volume: SetKey, work: (set: VolumeSet | undefined) => Promise<T> | T): Promise<T> {
    return this.#queue.run(nameOf(this.store.find(volume)?.key ?? volume), () => work(this.store.find(volume)));
  }

  get(key: SetKey): VolumeSet {
    const set = this.store.find(key);
    if (set === undefined) throw new MesarchError("not_found", "the volumes no longer exist");
    return set;
  }

  update(key: SetKey, changes: Partial<SetRecord>): Promise<void> {
    return this.store.saveState(key, { ...this.get(key).state, ...changes });
  }

  /** Only a new serial must be durable, so a set on another disk serves its rounds while the work directory takes no writes (21.3). */
  recordRound(key: SetKey, state: SetRecord): Promise<void> {
    const mayBeForgotten = state.leaseSerial === this.get(key).state.leaseSerial;
    return (mayBeForgotten ? this.store.saveStateIfPossible?.(key, state) : undefined) ?? this.store.saveState(key, state);
  }

  /** Returns the id of a new snapshot of a writer, which is newer than `others`. `isIdle` states that no task uses the set. */
  async takeSnapshot(key: SetKey, { others, isIdle }: { others?: readonly SnapshotId[]; isIdle: boolean }): Promise<SnapshotId> {
    const clock = this.#clockOf(key);
    const id = nextSnapshotId(this.get(key), clock.snapshotTime(), others);
    clock.noteSnapshot(id);
    await this.store.takeSnapshot(key, id, isIdle);
    this.watch(key);
    return id;
  }

  /** Keeps the snapshots until the result is disposed. `revoke` asks for that, because the set needs their space. */
  pin(key: SetKey, snapshots: readonly SnapshotId[], revoke: () => void): Disposable {
    const pin: Pin = { name: nameOf(key), snapshots, revoke };
    this.#pins.add(pin);
    return { [Symbol.dispose]: () => void this.#pins.delete(pin) };
  }

  /** Whether any snapshot of the set is being sent or read. */
  isBusy(key: SetKey): boolean {
    return this.get(key).snapshots.some((id) => this.#isHeld(key, id));
  }

  async prune(key: SetKey): Promise<void> {
    await this.drop(key, surplusOf(this.get(key), this.#clockOf(key).expiryTime()));
  }

  /** Deletes those of the snapshots that are not being sent or read. Returns false if it deleted none. */
  async drop(key: SetKey, snapshots: readonly SnapshotId[]): Promise<boolean> {
    const unused = snapshots.filter((id) => !this.#isHeld(key, id));
    for (const id of unused) await this.store.deleteSnapshot(key, id);
    return unused.length > 0;
  }

  /**
   * Drops snapshots one by one while the set is short of space. A writer also ends the transfers and readers that are in the way.
   * A copy has no application that needs the room, so it rejects instead while the space of an earlier snapshot is still being freed.
   */
  async makeRoom(key: SetKey): Promise<void> {
    for (;;) {
      const space = await this.store.space(key);
      const set = this.get(key);
      const [next] = expendableOf(set, space).toSorted((a, b) => this.#rank(set, a) - this.#rank(set, b));
      if (next === undefined) return;
      const record = beforeDropping(set, next);
      if (record !== undefined) await this.recordRound(key, record);
      if (!isShort(space)) {
        if (space.isFreeing === true || !(await this.drop(key, [next]))) return;
        continue;
      }
      if (set.state.role === "copy" && space.isFreeing === true) throw new CopyError(STILL_FREEING);
      if (set.state.role === "writer") this.#options.onShortage(key);
      if (await this.drop(key, [next])) continue;
      if (set.state.role === "writer") this.#revoke(set, next);
      return;
    }
  }

  /** Checks the set soon, and again for as long as it is a writer, whether or not a copy calls. */
  watch(key: SetKey, afterMs: number = 0): void {
    const { clock, signal, onProblem } = this.#options;
    const name = nameOf(key);
    if (signal.aborted) return;
    const check = (): void => {
      this.#checks.delete(name);
      this.exclusively(key, (set) => set && this.#check(key)).catch((error: unknown) => {
        if (signal.aborted || this.store.find(key) === undefined) return;
        onProblem(key, error);
        this.watch(key, RETRY_MS);
      });
    };
    this.#checks.get(name)?.();
    this.#checks.set(name, clock.after(afterMs, check));
  }

  /** Call it after the signal has fired. */
  async stop(): Promise<void> {
    for (const cancel of this.#checks.values()) cancel();
    await this.#queue.idle();
  }

  /** Throws unless this host can keep snapshots. */
  async requireSupport(): Promise<void> {
    const obstacle = await this.store.obstacle();
    if (obstacle !== undefined) throw new CopyError({ code: "unsupported", message: obstacle });
  }

  #clockOf(key: SetKey): SetClock {
    const set = this.get(key);
    const known = this.#clocks.get(nameOf(set.key))?.clock;
    if (known?.generation === set.state.generation) return known;
    for (const [name, other] of this.#clocks) if (this.store.find(other.key) === undefined) this.#clocks.delete(name);
    const clock = new SetClock(this.#options.clock, set);
    this.#clocks.set(nameOf(set.key), { key: set.key, clock });
    return clock;
  }

  async #check(key: SetKey): Promise<void> {
    const isWriter = this.get(key).state.role === "writer";
    if (isWriter && (await this.store.needsRemount?.(key)) === true) {
      this.#options.onReadOnly(this.get(key));
      return this.watch(key, RETRY_MS);
    }
    const needsChecks = (): boolean => isWriter && this.get(key).snapshots.length > 0;
    // A copy is pruned only by its rounds, because a recovery may be about to start from any of its snapshots.
    if (needsChecks()) {
      await this.prune(key);
      await this.makeRoom(key);
    }
    await this.#forgetReaders(key);
    if (!isWriter) return;
    const space = await this.store.space(key);
    const afterMs = needsChecks() ? nextSpaceCheckMs(space) : CHECK_MS.max;
    if (!this.#checks.has(nameOf(key))) this.watch(key, afterMs);
  }

  async #forgetReaders(key: SetKey): Promise<void> {
    const { isReading } = this.#options;
    const readers = Object.entries(this.get(key).state.readers ?? {});
    const ended = readers.filter(([runId]) => !isReading(runId));
    for (const [, id] of ended) await this.store.deleteSnapshot(key, id);
    if (ended.length > 0) await this.update(key, { readers: Object.fromEntries(readers.filter((reader) => !ended.includes(reader))) });
  }

  /** Snapshots in use go after the others, but before replaced data. */
  #rank({ key, state }: VolumeSet, id: SnapshotId): number {
    return state.replaced?.includes(id) === true ? 2 : Number(this.#isHeld(key, id));
  }

  #isHeld(key: SetKey, id: SnapshotId): boolean {
    return this.#pinsOf(key, id).length > 0 || this.#readersOf(this.get(key), id).length > 0;
  }

  #revoke(set: VolumeSet, id: SnapshotId): void {
    for (const pin of this.#pinsOf(set.key, id)) pin.revoke();
    for (const runId of this.#readersOf(set, id)) this.#options.evictReader(runId);
  }

  #pinsOf(key: SetKey, id: SnapshotId): Pin[] {
    const name = nameOf(key);
    return [...this.#pins].filter((pin) => pin.name === name && pin.snapshots.includes(id));
  }

  #readersOf({ state }: VolumeSet, id: SnapshotId): string[] {
    return Object.entries(state.readers ?? {}).flatMap(([runId, read]) => (read === id && this.#options.isReading(runId) ? [runId] : []));
  }
}
