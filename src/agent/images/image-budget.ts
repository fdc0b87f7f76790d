/**
 * Measures what pulls write, and stops a pull that exceeds its share (6.14). The size of a layer's files cannot be read from the blob:
 * sparse files, implied directories and hard links to lower layers all take more than their entries. So the unpacking itself is watched.
 */
import { stat, statfs } from "node:fs/promises";
import type { Clock } from "../../util/async/clock.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Image, ImagesService } from "../../wire/gen/containerd/images.ts";
import { type Info, SnapshotsService } from "../../wire/gen/containerd/snapshots.ts";
import { diskSpaceOf, floorBytes } from "../space/reserve-policy.ts";
import { checkFreeSpace, usableBytes, WORKING_ROOM_BYTES } from "../util/free-space.ts";
import { runWithPeriodicCheck } from "../util/periodic-check.ts";
import { isLayerKey } from "./access.ts";
import { type Amounts, type Charge, chargeIn, chargeLabels, NO_OWNER, NOTHING, ownerFilter, totalsOf } from "./charges.ts";
import type { Containerd } from "./containerd.ts";
import { findShortage, hasShare, type Measure, type Puller, type Room, type Shortage, shortageError } from "./image-shares.ts";

export interface BudgetOptions {
  /** Returns the space on a device that is promised to volumes, but that no file holds for them. */
  readonly unheldBytes?: ((device: number) => number) | undefined;
  /** Removes the images that the puller may remove. Resolves with whether there were any. */
  readonly makeRoom: (containerd: Containerd, puller: Puller, charges: readonly Charge[], measure: Measure) => Promise<boolean>;
  readonly clock: Clock;
}

/** Receives the reports of a pull. A layer is identified by the key of its snapshot. The promises reject with `exhausted`. */
export interface Meter {
  /** Called before the downloads, so that an image that cannot fit is refused early. */
  expect(bytes: number): Promise<void>;
  /** Throws `invalid` if the image has too many layers. */
  checkLayers(count: number): void;
  downloaded(layer: string, bytes: number): void;
  /** Watches `work`, which writes to the active snapshot `key`. Returns the labels for the layer. */
  unpack(layer: string, key: string, work: () => Promise<void>): Promise<Record<string, string>>;
  /** Returns the labels for an image whose documents have these sizes. */
  store(name: string, sizes: readonly number[], layers: number): Promise<Record<string, string>>;
}

/** A fast disk takes 100 MiB in `unpacking`, which is well within the space that must stay free. */
const CHECK_MS = { unpacking: 50, downloading: 250 };
/** Docker builds and runs no more. */
const MAX_LAYERS = 128;
/** The record of an image has a label for each layer. This many count as one more name, which also bounds the number of layers. */
const LAYERS_PER_NAME = 16;
const FREE_INODES_FRACTION = 0.02;
const BLOCK_BYTES = 4_096;

/** The charges of one owner that containerd had at the last reading. */
interface StoredCharges {
  /** The keys of the layers, and the names of the images. */
  readonly keys: ReadonlySet<string>;
  readonly totals: readonly Charge[];
}

export class ImageBudget {
  readonly #options: BudgetOptions;
  /** By owner, while it has pulls. They are read when one of these begins or ends. */
  readonly #stored = new Map<string, StoredCharges>();
  readonly #reads = new KeyedQueue();
  readonly #meters = new Map<PullMeter, string | undefined>();

  constructor(options: BudgetOptions) {
    this.#options = options;
  }

  /**
   * Runs a pull, and repeats it once if it lacked room and unused images could be removed. When `pull` rejects, it must have freed what it
   * wrote. A pull without an owner is not charged, and stops only on a disk that is almost full.
   */
  async run<T>(
    containerd: Containerd,
    puller: Puller | undefined,
    pull: (meter: Meter, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { clock, makeRoom } = this.#options;
    const isLimited = puller !== undefined && hasShare(puller);
    for (let isRetry = false; ; isRetry = true) {
      const meter = new PullMeter({
        containerd,
        puller,
        clock,
        charges: () => this.#charges(puller!.owner),
        room: () => this.#room(containerd, puller),
      });
      this.#meters.set(meter, puller?.owner);
      try {
        if (isLimited) await this.#readStored(containerd, puller.owner);
        return await meter.watch((watched) => pull(meter, watched), signal);
      } catch (error) {
        const { refusal } = meter;
        if (refusal === undefined || isRetry || signal.aborted) throw error;
        const others = (await readAllCharges(containerd)).filter(({ owner }) => owner !== puller!.owner);
        if (!(await makeRoom(containerd, puller!, [...others, ...refusal.charges], refusal.measure))) throw error;
      } finally {
        // The owner's other pulls must count what this one has left. If containerd fails here, they fail too.
        if (puller !== undefined && this.#metersOf(puller.owner).length > 1) await this.#readStored(containerd, puller.owner).catch(() => {});
        this.#meters.delete(meter);
        if (puller !== undefined && this.#metersOf(puller.owner).length === 0) this.#stored.delete(puller.owner);
      }
    }
  }

  #metersOf(owner: string): PullMeter[] {
    return [...this.#meters].flatMap(([meter, each]) => (each === owner ? [meter] : []));
  }

  #charges(owner: string): Charge[] {
    const { keys, totals } = this.#stored.get(owner)!;
    const pending = new Map(this.#metersOf(owner).flatMap((meter) => [...meter.pending].filter(([key]) => !keys.has(key))));
    return [...totals, ...pending.values()];
  }

  #readStored(containerd: Containerd, owner: string): Promise<void> {
    return this.#reads.run(owner, async () => {
      const { layers, images } = await listStored(containerd, [ownerFilter(owner)]);
      const stored = [...layers, ...images];
      this.#stored.set(owner, {
        keys: new Set(stored.map(({ name }) => name)),
        totals: totalsOf(stored.flatMap(({ labels }) => chargeIn(labels) ?? [])),
      });
    });
  }

  async #room({ directory }: Containerd, puller: Puller | undefined): Promise<Room> {
    const disk = directory === undefined ? undefined : await statfs(directory);
    // Some file systems report no size, or no number of inodes.
    if (directory === undefined || disk === undefined || disk.blocks === 0) return { bytes: Infinity, files: Infinity };
    const files = disk.files === 0 ? Infinity : disk.ffree - Math.ceil(FREE_INODES_FRACTION * disk.files);
    if (puller?.isRestricted !== true) return { bytes: usableBytes(disk), files };
    const space = diskSpaceOf(disk);
    const unheldBytes = this.#options.unheldBytes?.((await stat(directory)).dev) ?? 0;
    return { bytes: space.available - Math.max(floorBytes(space), unheldBytes + WORKING_ROOM_BYTES), files };
  }
}

/** Returns the total of each account. The layers without a charge count for `NO_OWNER`. */
export async function readAllCharges(containerd: Containerd): Promise<Charge[]> {
  const { layers, images } = await listStored(containerd, []);
  const charges = [...layers, ...images].flatMap(({ labels }) => chargeIn(labels) ?? []);
  // containerd has recorded the usage of a layer. It would walk the files of any other snapshot.
  for (const { name, labels } of layers) {
    if (chargeIn(labels) !== undefined || !isLayerKey(name)) continue;
    const usage = await containerd.call(SnapshotsService.usage, { snapshotter: containerd.snapshotter, key: name }).catch(() => undefined);
    if (usage !== undefined) charges.push({ ...NO_OWNER, ...NOTHING, bytes: usage.size, files: usage.inodes });
  }
  return totalsOf(charges);
}

async function listStored(containerd: Containerd, filters: string[]): Promise<{ readonly layers: Info[]; readonly images: readonly Image[] }> {
  const responses = await containerd.callStreaming(SnapshotsService.list, { snapshotter: containerd.snapshotter, filters });
  const { images } = await containerd.call(ImagesService.list, { filters });
  return { layers: responses.flatMap(({ info }) => info), images };
}

interface MeterOptions {
  readonly containerd: Containerd;
  readonly puller: Puller | undefined;
  readonly charges: () => Charge[];
  readonly room: () => Promise<Room>;
  readonly clock: Clock;
}

interface Unpacking {
  readonly layer: string;
  readonly key: string;
  /** The charge of the layer's blob. */
  readonly blob: Amounts;
  /** The room when the last measurement began. */
  room: Room;
  measurement: Promise<void> | undefined;
}

class PullMeter implements Meter {
  /** The charges for the pull's writes. They have the same keys as the stored ones, so nothing counts twice. */
  readonly pending = new Map<string, Charge>();
  /** Set when the pull has exceeded a limit, with all charges at that time. */
  refusal: { readonly measure: Measure; readonly charges: readonly Charge[] } | undefined;
  readonly #options: MeterOptions;
  /** Undefined if the pull has no limits. */
  readonly #limited: Puller | undefined;
  #unpacking: Unpacking | undefined;
  #checkedAt = -Infinity;

  constructor(options: MeterOptions) {
    const { puller } = options;
    this.#options = options;
    this.#limited = puller !== undefined && hasShare(puller) ? puller : undefined;
  }

  watch<T>(work: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { clock } = this.#options;
    const check = async (): Promise<void> => {
      if (this.#unpacking === undefined && clock.now() - this.#checkedAt < CHECK_MS.downloading) return;
      this.#checkedAt = clock.now();
      await this.#check();
    };
    return runWithPeriodicCheck(check, CHECK_MS.unpacking, work, signal, clock);
  }

  async expect(bytes: number): Promise<void> {
    if (this.#limited !== undefined) await this.#check({ ...NOTHING, bytes });
  }

  checkLayers(count: number): void {
    if (this.#limited === undefined || count <= MAX_LAYERS) return;
    throw new MesarchError("invalid", `it has ${count} layers, and at most ${MAX_LAYERS} are allowed`, { remedy: "Build it with fewer layers." });
  }

  downloaded(layer: string, bytes: number): void {
    this.#charge(layer, { ...NOTHING, bytes: (this.pending.get(layer)?.bytes ?? 0) + bytes, files: 1 });
  }

  async unpack(layer: string, key: string, work: () => Promise<void>): Promise<Record<string, string>> {
    const blob = this.pending.get(layer) ?? NOTHING;
    const unpacking: Unpacking = { layer, key, blob, room: await this.#options.room(), measurement: undefined };
    this.#unpacking = unpacking;
    try {
      await work();
      await unpacking.measurement;
    } finally {
      this.#unpacking = undefined;
    }
    if (this.#options.puller === undefined) return {};
    await this.#measure(unpacking);
    await this.#check();
    return chargeLabels(this.pending.get(layer));
  }

  async store(name: string, sizes: readonly number[], layers: number): Promise<Record<string, string>> {
    const amounts = {
      bytes: sizes.reduce((total, size) => total + size + BLOCK_BYTES, 0),
      files: sizes.length,
      images: 1 + Math.floor(layers / LAYERS_PER_NAME),
    };
    this.#charge(name, amounts);
    await this.#check();
    return chargeLabels(this.pending.get(name));
  }

  #charge(key: string, amounts: Amounts): void {
    const { puller } = this.#options;
    if (puller !== undefined) this.pending.set(key, { owner: puller.owner, project: puller.project, ...amounts });
  }

  /** Rejects if the pull exceeds a limit, or would after writing `planned`. */
  async #check(planned: Amounts = NOTHING): Promise<void> {
    const { containerd } = this.#options;
    const puller = this.#limited;
    if (puller === undefined) return containerd.directory === undefined ? undefined : checkFreeSpace(containerd.directory);
    const room = await this.#options.room();
    const charges = this.#options.charges();
    const withPlanned = [...charges, { ...puller, ...planned }];
    const shortage = findShortage(puller, withPlanned, { ...room, bytes: room.bytes - planned.bytes });
    if (shortage !== undefined) this.#refuse(puller, shortage, withPlanned);
    const unpacking = this.#unpacking;
    if (unpacking === undefined || unpacking.measurement !== undefined) return;
    // A measurement walks the layer's files. It is needed only if the pull would exceed a limit by all that the disk has lost since the last.
    const lost = (measure: keyof Room): number => Math.max(0, unpacking.room[measure] - room[measure]) || 0;
    if (findShortage(puller, [...charges, { ...puller, ...NOTHING, bytes: lost("bytes"), files: lost("files") }], room) === undefined) return;
    unpacking.room = room;
    // The walk fails if the layer replaces one of its files meanwhile. The measurement after the unpacking cannot fail in that way.
    unpacking.measurement = this.#measure(unpacking)
      .catch(() => {})
      .then(() => (unpacking.measurement = undefined));
  }

  #refuse(puller: Puller, shortage: Shortage, charges: readonly Charge[]): never {
    this.refusal ??= { measure: shortage.measure, charges };
    throw shortageError(puller, shortage);
  }

  async #measure({ layer, key, blob }: Unpacking): Promise<void> {
    const { containerd } = this.#options;
    const { size, inodes } = await containerd.callLongRunning(SnapshotsService.usage, { snapshotter: containerd.snapshotter, key });
    this.#charge(layer, { ...NOTHING, bytes: blob.bytes + size, files: blob.files + inodes });
  }
}
