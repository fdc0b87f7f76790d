/**
 * The images that cron last reported as in use (23.9). They are one record in the framework's store, which earlier releases do not read.
 * A list that is too long loses its largest owners' entries. One that still cannot be stored replaces the outdated one by a marker.
 */
import { storeLimits } from "../../../../core/model/bounds/store-limits.ts";
import { uploadedDigestOf } from "../../../../core/model/images/uploaded-images.ts";
import type { Clock, FrameworkStore } from "../../../../sdk/index.ts";
import { OMITTED, withinShares } from "../../../common/job-image-shares.ts";
import type { JobImage } from "../../../common/service-access.ts";
import type { ImageId } from "./catalog.ts";
import { imageKey } from "./uses.ts";

export interface JobImagesOptions {
  readonly store: FrameworkStore;
  readonly clock: Clock;
  /** Looks up the cron framework. Resolves with undefined if it does not exist. */
  readonly findCron: () => Promise<{ readonly isConnected: boolean } | undefined>;
  /** Asks the masters whether etcd is nearly full. A write that adds bytes would then wait, and block the writes that free space. */
  readonly isEtcdFull: () => Promise<boolean>;
}

const KEY = "job-images";
/** The marker is shorter than any list, so replacing a list by it needs no space. */
const NOT_STORED = "?";
/** About as many fit into one value. The bound also limits the time for sorting them. */
const MAX_STORED_IMAGES = 2_500;
/** The rest of the store is kept for the state of tasks. */
const USABLE_SHARE_OF_STORE = 0.8;
/** Cron reports every minute while a job has an uploaded image. Otherwise it reports rarely, and up to release 0.4.0 not at all. */
const SILENCE_MS = 180_000;

export class JobImages {
  readonly #options: JobImagesOptions;
  /** Undefined while it is unknown. */
  #list: readonly JobImage[] | undefined;
  /** One job for each image, by `imageKey`. An owner whose entries were omitted has one with the digest `OMITTED`. */
  #byImage: ReadonlyMap<string, JobImage> = new Map();
  /** The value of the record. */
  #stored: string | undefined;
  #isSaving: boolean = false;
  /** Every check since then has found cron connected to the masters. */
  #connectedSince: number | undefined;

  static async load(options: JobImagesOptions): Promise<JobImages> {
    const entry = await options.store.get(KEY);
    return new JobImages(options, entry && new TextDecoder().decode(entry.value));
  }

  private constructor(options: JobImagesOptions, stored: string | undefined) {
    this.#options = options;
    this.#stored = stored;
    if (stored !== undefined && stored !== NOT_STORED) this.#set(JSON.parse(stored) as JobImage[]);
  }

  /** Until cron's first report in this term, it has only one job for each image. */
  get list(): readonly JobImage[] {
    return this.#list ?? [];
  }

  has(image: ImageId): boolean {
    return this.#byImage.has(imageKey(image)) || this.#isOmitted(image.owner);
  }

  /** The list takes effect immediately. Undefined makes it unknown. */
  async replace(list: readonly JobImage[] | undefined): Promise<void> {
    this.#set(list);
    // Writes must not pile up during an outage of etcd. The next report stores this list.
    if (this.#isSaving) return;
    this.#isSaving = true;
    await this.#save().finally(() => (this.#isSaving = false));
  }

  /** Forgets the list if cron has been removed. Resolves with whether the jobs' images are known, which expiry requires. */
  async check(): Promise<boolean> {
    const { findCron, clock } = this.#options;
    const before = this.#list;
    if (before?.length === 0) return true;
    const cron = await findCron().catch(() => ({ isConnected: false }));
    // A report that has arrived meanwhile is newer than the masters' response.
    if (cron === undefined && this.#list === before) {
      this.#connectedSince = undefined;
      await this.replace(undefined);
      return true;
    }
    this.#connectedSince = cron?.isConnected === true ? (this.#connectedSince ?? clock.now()) : undefined;
    return this.#list !== undefined || clock.now() >= (this.#connectedSince ?? Infinity) + SILENCE_MS;
  }

  /** Without any record, as after an upgrade from 0.4.0, an upload makes room as it did in that release. */
  async allowsMakingRoom(owner: string): Promise<boolean> {
    return ((await this.check()) || this.#stored === undefined) && !this.#isOmitted(owner);
  }

  #isOmitted(owner: string): boolean {
    return this.#byImage.has(imageKey({ owner, digest: OMITTED }));
  }

  #set(list: readonly JobImage[] | undefined): void {
    const byImage = new Map<string, JobImage>();
    for (const use of list ?? []) {
      const digest = use.reference === OMITTED ? OMITTED : uploadedDigestOf(use.reference);
      if (digest === undefined) continue;
      const key = imageKey({ owner: use.owner, digest });
      const other = byImage.get(key);
      // The record must not depend on the order of the report.
      if (other === undefined || use.job < other.job) byImage.set(key, use);
    }
    this.#list = list;
    this.#byImage = byImage;
  }

  async #save(): Promise<void> {
    const value = this.#list && (await this.#valueThatFits());
    if (value === this.#stored) return;
    await this.#options.store.write([{ key: KEY, value: value ?? null }]);
    this.#stored = value;
  }

  async #valueThatFits(): Promise<string | undefined> {
    const encoded = encode(this.#byImage);
    if (encoded !== undefined && (await this.#hasRoomFor(encoded))) return encoded;
    return (await this.#hasRoomFor(NOT_STORED)) ? NOT_STORED : undefined;
  }

  async #hasRoomFor(value: string): Promise<boolean> {
    const { store, isEtcdFull } = this.#options;
    const bytes = Buffer.byteLength(value);
    if (bytes <= Buffer.byteLength(this.#stored ?? "")) return true;
    if (bytes > storeLimits.valueBytes || store.usage.bytes + bytes > store.usage.maxBytes * USABLE_SHARE_OF_STORE) return false;
    return !(await isEtcdFull().catch(() => true));
  }
}

/** Returns undefined if there are too many owners. */
function encode(byImage: ReadonlyMap<string, JobImage>): string | undefined {
  const { valueBytes } = storeLimits;
  const list = withinShares([...byImage.values()], valueBytes, valueBytes / MAX_STORED_IMAGES);
  if (list.length > MAX_STORED_IMAGES) return undefined;
  const entries = list.map((use) => JSON.stringify(use));
  return `[${entries.sort().join()}]`;
}
