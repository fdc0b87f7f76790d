/** Decides which images an upload displaces. */
import { reserveFor } from "../../../../util/base/reserve.ts";
import { type Blob, totalSize } from "./blobs.ts";
import type { OwnerStore } from "./owner-store.ts";

export interface Limits {
  /** The owner's limit. */
  readonly bytes: number;
  /** The free space above the reserve. */
  readonly diskBytes: number;
  /** `diskBytes` and the blobs of all owners. Its end is kept for small owners. Default: nothing is kept. */
  readonly sharedBytes?: number | undefined;
  /** The rest of the owner's blobs and images. They count against the limits, and are never removed. */
  readonly others?: Amounts | undefined;
  /** The contents are those of a deploy token's project, which may hold only as much as it leaves free. */
  readonly isProject?: boolean | undefined;
}

export interface Amounts {
  readonly bytes: number;
  readonly blobs: number;
  readonly images: number;
}

export interface Demand {
  readonly blobs: readonly Blob[];
  /** Blobs that an upload has needed since then stay. */
  readonly neededSince: number;
  /** The images that may go, in that order. */
  readonly dispensable: readonly string[];
}

export type Room = { readonly removals: readonly string[] } | { readonly exceeds: Excess };
export type Excess = "bytes" | "count" | "disk" | "share" | "project";
export type Contents = Pick<OwnerStore, "blobs" | "images">;

export const MAX_IMAGES_PER_OWNER = 1_000;
export const MAX_BLOBS_PER_OWNER = 10_000;

/** Returns the limit that the blobs would exceed if nothing were removed. */
export function excessOf(store: Contents, blobs: readonly Blob[], limits: Limits): Excess | undefined {
  return excess(needOf(store, blobs), limits);
}

/** Removes as few images as it can, and none if that would not be enough. */
export function findRoom(store: Contents, { blobs, neededSince, dispensable }: Demand, limits: Limits): Room {
  const need = needOf(store, blobs);
  const users = new Map<string, number>();
  const count = (list: readonly Blob[], change: number): void => {
    for (const { digest } of list) users.set(digest, (users.get(digest) ?? 0) + change);
  };
  const release = (digest: string): void => {
    const blob = store.blobs.get(digest);
    // An image can have blobs that count among `others`.
    if (blob === undefined) return;
    const { size, partial, neededAt = -Infinity } = blob;
    if ((users.get(digest) ?? 0) > 0 || neededAt >= neededSince) return;
    need.bytes -= size;
    need.diskBytes -= partial?.received ?? size;
    need.blobs -= 1;
  };
  count(blobs, 1);
  for (const image of store.images.values()) count(image.blobs, 1);
  for (const digest of store.blobs.keys()) release(digest);
  const removals: string[] = [];
  for (const image of dispensable.flatMap((digest) => store.images.get(digest) ?? [])) {
    if (excess(need, limits) === undefined) break;
    removals.push(image.digest);
    need.images -= 1;
    count(image.blobs, -1);
    for (const { digest } of image.blobs) release(digest);
  }
  const exceeds = excess(need, limits);
  return exceeds === undefined ? { removals } : { exceeds };
}

interface Need {
  bytes: number;
  diskBytes: number;
  blobs: number;
  images: number;
}

/** A partial blob counts with its whole size. */
function needOf(store: Contents, blobs: readonly Blob[]): Need {
  const need = { bytes: totalSize(store.blobs.values()), diskBytes: 0, blobs: store.blobs.size, images: store.images.size + 1 };
  for (const { digest, size } of blobs) {
    const known = store.blobs.get(digest);
    if (known !== undefined && known.partial === undefined) continue;
    need.bytes += size - (known?.size ?? 0);
    need.diskBytes += size - (known?.partial?.received ?? 0);
    if (known === undefined) need.blobs += 1;
  }
  return need;
}

function excess(need: Need, limits: Limits): Excess | undefined {
  const { others = { bytes: 0, blobs: 0, images: 0 }, isProject = false } = limits;
  const { diskBytes } = need;
  const [bytes, blobs, images] = [need.bytes + others.bytes, need.blobs + others.blobs, need.images + others.images];
  const exceedsShare =
    need.bytes > Math.min(limits.bytes - bytes, limits.diskBytes - diskBytes) ||
    need.blobs > MAX_BLOBS_PER_OWNER - blobs ||
    need.images > MAX_IMAGES_PER_OWNER - images;
  if (isProject && exceedsShare && diskBytes <= limits.diskBytes) return "project";
  if (bytes > limits.bytes) return "bytes";
  if (blobs > MAX_BLOBS_PER_OWNER || images > MAX_IMAGES_PER_OWNER) return "count";
  if (diskBytes > limits.diskBytes) return "disk";
  return diskBytes > limits.diskBytes - reserveFor(bytes, limits.sharedBytes ?? 0) ? "share" : undefined;
}
