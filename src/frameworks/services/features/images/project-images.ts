/** Divides an owner's images among its projects: what a deploy token may name (23.8), and what counts against its share (23.5). */
import { isWithin } from "../../definitions/ids.ts";
import { type Blob, totalSize } from "./blobs.ts";
import type { LocalBlob, LocalImage, OwnerStore } from "./owner-store.ts";
import type { Amounts, Contents } from "./room.ts";
import type { ImageUse } from "./uses.ts";

/** A part of an owner's blobs and images, and the blobs that an upload adds to it. */
export interface Portion {
  readonly contents: Contents;
  readonly blobs: readonly Blob[];
  readonly others: Amounts;
}

/** Whether the project uses the image, or it was uploaded for the project. `local` is undefined if this host lacks it. */
export function isInProject(local: LocalImage | undefined, uses: readonly ImageUse[], project: string): boolean {
  return idsOf(local, uses).some((id) => isWithin(id, project));
}

export class ProjectImages {
  readonly store: OwnerStore;
  /** By project. */
  readonly stagings: ReadonlyMap<string, OwnerStore>;
  readonly #usesOf: (digest: string) => readonly ImageUse[];

  constructor(store: OwnerStore, stagings: ReadonlyMap<string, OwnerStore>, usesOf: (digest: string) => readonly ImageUse[]) {
    this.store = store;
    this.stagings = stagings;
    this.#usesOf = usesOf;
  }

  /** Returns the blobs that no image of the project has. Its token must send them, even if the owner has them. */
  outside(project: string, blobs: readonly Blob[]): Blob[] {
    const known = digestsOf(this.store.images.values().filter((image) => isInProject(image, this.#usesOf(image.digest), project)));
    return blobs.filter((blob) => !known.has(blob.digest) || !this.store.has(blob));
  }

  /** Everything but the staging stores. */
  ofOwner(blobs: readonly Blob[]): Portion {
    return this.#portion(this.store, blobs);
  }

  /** The images that belong only to the project, and its staging store. `added` go into that store, and `kept` are in the project's images. */
  ofProject(project: string, added: readonly Blob[], kept: readonly Blob[]): Portion {
    const contents = this.#select((ids) => ids.length > 0 && ids.every((id) => isWithin(id, project)));
    for (const blob of this.stagings.get(project)!.blobs.values()) contents.blobs.set(staged(blob).digest, staged(blob));
    return this.#portion(contents, [...added.map(staged), ...kept.filter(({ digest }) => contents.blobs.has(digest))]);
  }

  /** Whether only deploy tokens have uploaded the image. */
  isFromToken(digest: string): boolean {
    const ids = this.store.images.get(digest)?.uploadedFor ?? [];
    return ids.length > 0 && ids.every((id) => this.stagings.has(id));
  }

  /** All images but those that a token has uploaded and not applied. */
  withoutTokenUploads(blobs: readonly Blob[]): Portion {
    const contents = this.#select((_, digest) => !this.isFromToken(digest) || this.#usesOf(digest).length > 0);
    const own = blobs.filter((blob) => contents.blobs.has(blob.digest) || !this.store.has(blob));
    return { contents, blobs: own, others: { bytes: 0, blobs: 0, images: 0 } };
  }

  /** Returns the matching images, with the blobs that no other image has. */
  #select(matches: (ids: readonly string[], digest: string) => boolean): Contents {
    const all = [...this.store.images.values()];
    const images = new Map(
      all.filter((image) => matches(idsOf(image, this.#usesOf(image.digest)), image.digest)).map((image) => [image.digest, image]),
    );
    const own = digestsOf(images.values()).difference(digestsOf(all.filter(({ digest }) => !images.has(digest))));
    return { images, blobs: new Map<string, LocalBlob>(this.store.blobs.entries().filter(([digest]) => own.has(digest))) };
  }

  #portion(contents: Contents, blobs: readonly Blob[]): Portion {
    const all = [this.store, ...this.stagings.values()].flatMap((store) => [...store.blobs.values()]);
    const others = {
      bytes: totalSize(all) - totalSize(contents.blobs.values()),
      blobs: all.length - contents.blobs.size,
      images: this.store.images.size - contents.images.size,
    };
    return { contents, blobs, others };
  }
}

/** A job belongs to no project, so it gets an id that is within none. */
function idsOf(local: LocalImage | undefined, uses: readonly ImageUse[]): string[] {
  return [...(local?.uploadedFor ?? []), ...uses.map(({ id, kind }) => (kind === "job" ? "" : id))];
}

function digestsOf(images: Iterable<LocalImage>): Set<string> {
  const digests = new Set<string>();
  for (const { blobs } of images) for (const { digest } of blobs) digests.add(digest);
  return digests;
}

/** A staged blob takes room of its own, even if the owner's store has the same digest. */
function staged<T extends Blob>(blob: T): T {
  return { ...blob, digest: `staged ${blob.digest}` };
}
