/** The active instance's list of the images on all hosts. It decides what is copied and removed, and does no I/O. */
import type { StoredImage } from "../../../../core/model/images/uploaded-images.ts";
import { imageKey, type ImageUse, type Survey } from "./uses.ts";

export interface ImageId {
  readonly owner: string;
  readonly digest: string;
}

export interface HeldImage extends ImageId {
  readonly storedAt: number;
}

/** Lists the images on an instance's disk. */
export interface Report {
  readonly url: string;
  readonly images: readonly HeldImage[];
  /** Why its last copy failed. */
  readonly problem?: string | undefined;
}

/** Lists the images that an instance must copy or delete. */
export interface Plan {
  /** Newest first. `from` are the URLs of the instances that have the image. */
  readonly copies: readonly (HeldImage & { readonly from: readonly string[]; readonly uploadedFor?: readonly string[] | undefined })[];
  readonly removals: readonly ImageId[];
}

export interface Entry extends ImageId {
  storedAt: number;
  /** When it was last known to be in use. A term assumes that of every image when it first learns of it. */
  neededAt: number;
  /** An upload or an apply is in progress until then, so it is not even removed to make room. */
  pendingUntil: number;
  /** The value of `Catalog.claims` after its latest claim. */
  lastClaim: number;
  /** As of the last survey. */
  uses: readonly ImageUse[];
  isRemoved: boolean;
}

interface Holder {
  readonly url: string;
  readonly keys: Set<string>;
  readonly problem: string | undefined;
  readonly liveUntil: number;
}

export const GRACE_MS = 3_600_000;
export const PENDING_MS = 900_000;
/** After a restore or a loss of etcd, the owners have this long to apply their definitions again. */
export const RESTORE_GRACE_MS = 7 * 86_400_000;
const MAX_COPIES_PER_PLAN = 1_000;

export class Catalog {
  /** By `imageKey`. */
  readonly entries: Map<string, Entry> = new Map();
  /** Counts the claims. */
  claims: number = 0;
  readonly #holders: Map<string, Holder> = new Map();
  readonly #lineageSince: number;
  readonly #wallLeadMs: number;

  /**
   * @param lineageSince the time of day at which the framework's store in etcd was created or restored.
   * @param wallLeadMs how far the time of day is ahead of the `now` that the methods receive.
   */
  constructor(lineageSince: number, wallLeadMs: number = 0) {
    this.#wallLeadMs = wallLeadMs;
    this.#lineageSince = lineageSince;
  }

  /** Returns whether the plan of any instance may have changed. */
  report({ url, images, problem }: Report, now: number, liveUntil: number): boolean {
    const keys = new Set<string>();
    for (const image of images) {
      const entry = this.#entryOf(image, now);
      entry.storedAt = Math.max(entry.storedAt, image.storedAt);
      keys.add(imageKey(image));
    }
    const earlier = this.#holders.get(url);
    this.#holders.set(url, { url, keys, problem, liveUntil });
    return earlier === undefined || earlier.liveUntil <= now || earlier.keys.symmetricDifference(keys).size > 0;
  }

  /** An upload or an apply needs the image now. */
  claim(image: ImageId, now: number): void {
    this.claims += 1;
    Object.assign(this.#entryOf(image, now), { neededAt: now, pendingUntil: now + PENDING_MS, lastClaim: this.claims, isRemoved: false });
  }

  /** The removed images no longer count as held, because the instance deletes them before its next report. */
  planFor(url: string, now: number): Plan {
    const { keys } = this.#holders.get(url)!;
    const copies: Plan["copies"][number][] = [];
    const removals: ImageId[] = [];
    for (const [key, entry] of this.entries) {
      const { owner, digest, storedAt } = entry;
      if (entry.isRemoved && keys.delete(key)) removals.push({ owner, digest });
      const from = keys.has(key) || !isWanted(entry, now) ? [] : this.#holdersOf(entry, now).map((holder) => holder.url);
      if (from.length > 0) copies.push({ owner, digest, storedAt, from });
    }
    return { copies: copies.sort((a, b) => b.storedAt - a.storedAt).slice(0, MAX_COPIES_PER_PLAN), removals };
  }

  /** The hosts that have the image, and are in contact. */
  hostsOf(image: ImageId, now: number): string[] {
    return [...new Set(this.#holdersOf(image, now).map(({ url }) => hostOf(url)))].sort();
  }

  /** `knownHosts` have run an instance lately. */
  stored(image: ImageId, knownHosts: number, now: number): StoredImage {
    const hosts = this.hostsOf(image, now);
    const counts = { hosts: hosts.length, wantedHosts: Math.min(2, knownHosts) };
    const others = [...this.#holders.values()].filter(({ url, liveUntil }) => liveUntil > now && !hosts.includes(hostOf(url)));
    if (counts.hosts >= counts.wantedHosts || others.some(({ problem }) => problem === undefined)) return counts;
    return { ...counts, obstacle: others[0]?.problem ?? "no instance of the services framework on another host is in contact" };
  }

  /** Records the uses, and forgets the instances that are gone. */
  review({ uses, ownersWithOrphans }: Survey, now: number): void {
    for (const { url, liveUntil } of this.#holders.values()) if (liveUntil + GRACE_MS < now) this.#holders.delete(url);
    const holders = [...this.#holders.values()];
    for (const [key, entry] of this.entries) {
      entry.uses = uses.get(key) ?? [];
      // The definitions of orphans are unknown.
      const mayHaveOrphans = this.#predatesLineage(entry, now) && (ownersWithOrphans.has(entry.owner) || ownersWithOrphans.has(undefined));
      if (entry.uses.length > 0 || mayHaveOrphans) entry.neededAt = now;
      if (mayHaveOrphans) entry.pendingUntil = now + PENDING_MS;
      // A removal is remembered for a while, because an instance may still be copying the image.
      const isGone = entry.neededAt + 2 * GRACE_MS < now && !holders.some(({ keys }) => keys.has(key));
      if (isGone) this.entries.delete(key);
    }
  }

  /** The images whose grace has ended. Call `review` first. */
  expired(now: number): Entry[] {
    return [...this.entries.values()].filter((entry) => !entry.isRemoved && entry.neededAt + GRACE_MS <= now && !this.#awaitsOwner(entry, now));
  }

  /** The owner's images that may be removed to make room, in that order: unused, of earlier versions, from before a restore. Call `review` first. */
  dispensable(owner: string, now: number): Entry[] {
    const rank = (entry: Entry): number => (entry.uses.length > 0 ? 1 : this.#awaitsOwner(entry, now) ? 2 : 0);
    // It was uploaded to the previous active instance, and its apply may still come.
    const isInherited = ({ uses, lastClaim, storedAt }: Entry): boolean =>
      uses.length === 0 && lastClaim === 0 && Math.abs(now + this.#wallLeadMs - storedAt) < PENDING_MS;
    const lastUse = ({ uses, storedAt }: Entry): number => uses.reduce((latest, { version = "" }) => Math.max(latest, Date.parse(version)), storedAt);
    return [...this.entries.values()]
      .filter((entry) => entry.owner === owner && !entry.isRemoved && entry.pendingUntil <= now && !isInherited(entry))
      .filter(({ uses }) => uses.every(({ kind }) => kind === "earlier"))
      .sort((a, b) => rank(a) - rank(b) || lastUse(a) - lastUse(b));
  }

  /** The apply that needed the image is stored, so its versions protect it from now on. */
  settle(image: ImageId): void {
    const entry = this.entries.get(imageKey(image));
    // A survey in progress may have missed the new version, so this counts as a claim.
    if (entry !== undefined) Object.assign(entry, { pendingUntil: 0, lastClaim: (this.claims += 1) });
  }

  /** A restore may have lost the definition that uses it. */
  #awaitsOwner(entry: Entry, now: number): boolean {
    return this.#predatesLineage(entry, now) && now + this.#wallLeadMs < this.#lineageSince + RESTORE_GRACE_MS;
  }

  /** An image with a future date was stored before a clock was set back, so it may have any age. */
  #predatesLineage({ storedAt }: Entry, now: number): boolean {
    return storedAt < this.#lineageSince || storedAt > now + this.#wallLeadMs + PENDING_MS;
  }

  #holdersOf(image: ImageId, now: number): Holder[] {
    const key = imageKey(image);
    return this.entries.get(key)?.isRemoved === false
      ? [...this.#holders.values()].filter(({ keys, liveUntil }) => liveUntil > now && keys.has(key))
      : [];
  }

  #entryOf({ owner, digest }: ImageId, now: number): Entry {
    const key = imageKey({ owner, digest });
    const entry = this.entries.getOrInsertComputed(key, () => ({
      owner,
      digest,
      storedAt: 0,
      neededAt: now,
      pendingUntil: 0,
      lastClaim: 0,
      uses: [],
      isRemoved: false,
    }));
    return entry;
  }
}

export function hostOf(url: string): string {
  return new URL(url).hostname;
}

/** An old image that nothing uses stays where it is until its grace ends. */
function isWanted({ uses, storedAt, pendingUntil }: Entry, now: number): boolean {
  return uses.length > 0 || now < pendingUntil || now < storedAt + GRACE_MS;
}
