/** Keeps a deploy token from running the images of its owner's other projects, whose digests are no secret (23.8). */
import { isWithin } from "../definitions/ids.ts";
import type { ImageId } from "./catalog.ts";
import { MAX_IMAGES_PER_OWNER } from "./room.ts";
import type { ImageUse } from "./uses.ts";

export class ProjectImages {
  /** By owner: the uploads of this term, oldest first. */
  readonly #uploads = new Map<string, { readonly digest: string; readonly serviceId: string }[]>();

  record({ owner, digest }: ImageId, serviceId: string): void {
    const others = this.#uploads.get(owner)?.filter((each) => each.digest !== digest || each.serviceId !== serviceId) ?? [];
    this.#uploads.set(owner, [...others, { digest, serviceId }].slice(-MAX_IMAGES_PER_OWNER));
  }

  /** An unused image from an earlier term is not foreign, so that a takeover between an upload and its apply does no harm. */
  isForeign({ owner, digest }: ImageId, uses: readonly ImageUse[], project: string): boolean {
    const uploadedFor = this.#uploads.get(owner)?.flatMap((each) => (each.digest === digest ? [each.serviceId] : [])) ?? [];
    if (uses.length + uploadedFor.length === 0) return false;
    const usedBy = uses.flatMap(({ id, kind }) => (kind === "job" ? [] : [id]));
    return ![...usedBy, ...uploadedFor].some((id) => isWithin(id, project));
  }
}
