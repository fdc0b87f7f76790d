/**
 * Decides which unused images the periodic collection removes, by the share of the disk's blocks or inodes that is free:
 *
 *   free                              extent    removes
 *   less than 15 %                    pulled    old images from registries, so that they cause no alert at 10 %
 *   less than --gc-disk-headroom      old       also old uploads and archives
 *   next to nothing                   all       also the images that were used lately
 */
import { UPLOADS_HOST } from "../../core/model/images/uploaded-images.ts";

export type CollectionExtent = "none" | "pulled" | "old" | "all";

const EARLY_FREE_SHARE = 0.15;
const CRITICAL_FREE_SHARE = 0.02;
/** An operator who has set less headroom than this default wants images to stay for longer. */
const USUAL_HEADROOM = 0.1;

/** `isBelowFloor`: the disk lacks the space that is kept for running tasks. */
export function collectionExtent(freeShare: number, headroom: number, isBelowFloor: boolean): CollectionExtent {
  if (freeShare < headroom) return isBelowFloor || freeShare < CRITICAL_FREE_SHARE ? "all" : "old";
  return freeShare < EARLY_FREE_SHARE && headroom >= USUAL_HEADROOM ? "pulled" : "none";
}

/** `name` is that of the image in containerd. */
export function isPulled(name: string): boolean {
  return !name.startsWith("file:") && !name.startsWith(`${UPLOADS_HOST}/`);
}
