/** The three steps of an upload, and the check of the images that a change names. The caller checks permissions. */
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { isUploadedImage, MAX_PART_BYTES, type MissingResponse, type StoredImage, uploadedDigestOf } from "../../../core/model/uploaded-images.ts";
import { MesarchError } from "../../../sdk/index.ts";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { Semaphore } from "../../../util/async/semaphore.ts";
import { printable } from "../../../util/base/printable.ts";
import { reserveFor } from "../../../util/base/reserve.ts";
import { formatBytes } from "../../../util/base/units.ts";
import { imageReferencesOf, onlyFills } from "../definitions/image-references.ts";
import type { ServiceChange } from "../views.ts";
import { type Blob, blobOf, blobsOfManifest, MAX_MANIFEST_BYTES, totalSize } from "./blobs.ts";
import { type Entry, type ImageId, PENDING_MS } from "./catalog.ts";
import type { Coordinator } from "./coordinator.ts";
import type { OwnerStore } from "./owner-store.ts";
import { ProjectImages } from "./project-images.ts";
import { type Excess, excessOf, findRoom, type Limits, MAX_BLOBS_PER_OWNER, MAX_IMAGES_PER_OWNER } from "./room.ts";
import { imageKey, type ImageUse, type Survey } from "./uses.ts";

export interface Part extends Blob {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isCompressed: boolean;
}

/** Node has four threads for files and compression, which name lookups need too. */
const MAX_CONCURRENT_PARTS = 2;
/** Bounds the report of an instance. */
const MAX_IMAGES = 10_000;
/** Stands for the manifest that will follow the blobs of an image. */
const COMING_MANIFEST: Blob = { digest: "manifest", size: MAX_MANIFEST_BYTES };
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386", ppc64: "ppc64le" };

export class Uploads {
  readonly coordinator: Coordinator;
  readonly bytesPerOwner: number;
  readonly #parts: Semaphore = new Semaphore(MAX_CONCURRENT_PARTS);
  /** An owner's steps run one at a time, so that two of them cannot both take the last room. */
  readonly #owners: KeyedQueue = new KeyedQueue();
  readonly #projects: ProjectImages = new ProjectImages();

  constructor(coordinator: Coordinator, bytesPerOwner: number) {
    this.coordinator = coordinator;
    this.bytesPerOwner = bytesPerOwner;
  }

  missing(owner: string, blobs: readonly Blob[]): Promise<MissingResponse> {
    return this.#step(owner, async (store) => {
      const missing = store.claim(blobs);
      const removed = missing.length === 0 ? [] : await this.#makeRoom(owner, store, [...blobs, COMING_MANIFEST]);
      return { missing, architecture: ARCHITECTURES[process.arch] ?? process.arch, warnings: removed.flatMap(describeRelease) };
    });
  }

  putPart(owner: string, part: Part): Promise<void> {
    return this.#step(owner, async (store) => {
      if (store.has(part)) return;
      if (store.blobs.get(part.digest)?.size !== part.size) await this.#makeRoom(owner, store, [part]);
      await this.#parts.acquire();
      try {
        const bytes = part.isCompressed ? await inflate(part.bytes) : part.bytes;
        if (part.offset + bytes.length > part.size) throw new MesarchError("invalid", "the part ends beyond the size of its blob");
        await this.coordinator.replica.disk.requireRoom(bytes.length);
        // Other blobs may have been begun with the same room.
        const { diskBytes, sharedBytes = 0 } = await this.#limitsOf(owner);
        if (bytes.length > diskBytes - reserveFor(totalSize(store.blobs.values()), sharedBytes)) throw this.#refusal("share");
        await store.write(part, part.offset, bytes);
      } finally {
        this.#parts.release();
      }
    });
  }

  putManifest(owner: string, digest: string, manifest: Uint8Array, serviceId: string): Promise<StoredImage> {
    const { coordinator } = this;
    return this.#step(owner, async (store) => {
      const blobs = blobsOfManifest(manifest);
      const own = blobOf(manifest);
      if (own.digest !== digest) throw new MesarchError("invalid", `the manifest has the digest ${own.digest}`);
      store.requireComplete(blobs);
      if (!store.images.has(digest)) {
        store.claim(blobs);
        const total = coordinator.replica.disk.owners.values().reduce((sum, { images }) => sum + images.size, 0);
        if (total >= MAX_IMAGES - reserveFor(store.images.size, MAX_IMAGES)) {
          throw new MesarchError("exhausted", `the cluster has ${total} of at most ${MAX_IMAGES} uploaded images`, {
            remedy: "Use an image registry.",
          });
        }
        await this.#makeRoom(owner, store, [own]);
      }
      // The claim comes first, because it ends an earlier removal of this image.
      coordinator.claim({ owner, digest });
      await store.addImage(manifest, coordinator.replica.now());
      this.#projects.record({ owner, digest }, serviceId);
      return coordinator.stored({ owner, digest });
    });
  }

  /**
   * Runs a change if its owners have the uploaded images that it names. Those that a service names already are not checked, so it can
   * always be scaled and restarted. `creator` is the owner of new services. `project` is that of a deploy token.
   */
  async withImagesOf<T>(changes: readonly ServiceChange[], creator: string, project: string | undefined, run: () => Promise<T>): Promise<T> {
    const images: ImageId[] = [];
    let survey: Survey | undefined;
    const usesOf = async (image: ImageId): Promise<readonly ImageUse[]> =>
      (survey ??= await this.coordinator.review()).uses.get(imageKey(image)) ?? [];
    for (const { id, owner: existing, before, after } of changes) {
      const known = imageReferencesOf(before ?? {});
      for (const reference of imageReferencesOf(after ?? {}).filter(isUploadedImage)) {
        const image = { owner: existing?.principal ?? creator, digest: uploadedDigestOf(reference) ?? "" };
        if (project !== undefined && !known.includes(reference) && this.#projects.isForeign(image, await usesOf(image), project)) {
          throw new MesarchError("refused", `${id}: a deploy token may not use an image that was uploaded for another project`, {
            remedy: "Apply the file that builds the image or names its archive, which uploads it for this project.",
          });
        }
        if (await this.coordinator.claimIfPresent(image)) images.push(image);
        else if (known.includes(reference)) continue;
        // A new mount of a filled directory has the same `fillFrom` as the others.
        else if (!onlyFills(after!, image.digest) || (await usesOf(image)).length === 0) throw absentImage(id, reference, image);
      }
    }
    const result = await run();
    for (const image of images) this.coordinator.catalog.settle(image);
    return result;
  }

  #step<T>(owner: string, work: (store: OwnerStore) => Promise<T>): Promise<T> {
    const { disk } = this.coordinator.replica;
    return this.#owners.run(owner, () => disk.translatingErrors(async () => work(await disk.storeOf(owner))));
  }

  /** Returns the images that it has removed. */
  async #makeRoom(owner: string, store: OwnerStore, blobs: readonly Blob[]): Promise<Entry[]> {
    const { coordinator } = this;
    const { replica, catalog } = coordinator;
    const limits = await this.#limitsOf(owner);
    if (excessOf(store, blobs, limits) === undefined) return [];
    const since = catalog.claims;
    const mayRemove = await coordinator.jobImages.allowsMakingRoom();
    await coordinator.review();
    const dispensable = catalog.dispensable(owner, replica.now());
    const neededSince = replica.now() - PENDING_MS;
    const room = findRoom(store, { blobs, neededSince, dispensable: dispensable.map(({ digest }) => digest) }, limits);
    if ("exceeds" in room) throw this.#refusal(room.exceeds);
    const chosen = dispensable.filter(({ digest }) => room.removals.includes(digest));
    if (chosen.length > 0 && !mayRemove) throw unknownJobImages();
    const removed = await coordinator.remove(chosen, since);
    await store.remove([], neededSince);
    if (removed.length < chosen.length) throw new MesarchError("conflict", "the owner's images changed during the upload", { remedy: "Repeat it." });
    return removed;
  }

  /** Nothing is kept for others on an open cluster, or while only one owner has uploaded anything. */
  async #limitsOf(owner: string): Promise<Limits> {
    const { disk } = this.coordinator.replica;
    const diskBytes = await disk.room();
    const stored = disk.owners.values().reduce((sum, { blobs }) => sum + totalSize(blobs.values()), 0);
    const isShared = owner !== "" && disk.owners.entries().some(([other, { blobs }]) => other !== owner && blobs.size > 0);
    return { bytes: this.bytesPerOwner, diskBytes, sharedBytes: isShared ? Math.max(0, diskBytes + stored) : 0 };
  }

  #refusal(excess: Excess): MesarchError {
    if (excess === "share") {
      return new MesarchError("exhausted", "the disk for uploaded images is nearly full, and the rest is kept for owners with fewer images", {
        remedy: "See mesarch service images. Remove or purge services that you do not need, or ask an operator for a larger disk.",
      });
    }
    if (excess === "disk") return this.coordinator.replica.disk.fullError();
    const limit = excess === "bytes" ? formatBytes(this.bytesPerOwner) : `${MAX_IMAGES_PER_OWNER} images or ${MAX_BLOBS_PER_OWNER} layers`;
    return new MesarchError("exhausted", `the owner's uploaded images would exceed ${limit}, even without those of earlier versions`, {
      remedy:
        "See mesarch service images. Remove or purge services that you do not need, or ask an operator to raise --image-limit. " +
        `An upload that was not applied gives way after ${PENDING_MS / 60_000} minutes.`,
    });
  }
}

async function inflate(bytes: Uint8Array): Promise<Uint8Array> {
  try {
    return await promisify(gunzip)(bytes, { maxOutputLength: MAX_PART_BYTES, chunkSize: 256 * 1024 });
  } catch {
    throw new MesarchError("invalid", `the part is not gzip data of at most ${MAX_PART_BYTES} bytes`);
  }
}

function describeRelease({ uses }: Entry): string[] {
  const versions = [...new Set(uses.map(({ id, version }) => `${id} ${version}`))];
  return versions.length === 0 ? [] : [`to make room, the image of an earlier version was removed: ${versions.slice(0, 5).join(", ")}`];
}

/** The code is not "unavailable", because clients would repeat the call until their timeout, and then hide the remedy. */
function unknownJobImages(): MesarchError {
  return new MesarchError("exhausted", "no image can be removed to make room until cron has reported which images its jobs use", {
    remedy: "Repeat the upload in a few minutes. If cron is down, start it. If it is no longer used, remove it with mesarch framework teardown.",
  });
}

function absentImage(id: string, reference: string, { digest }: ImageId): MesarchError {
  const problem = digest === "" ? "has no SHA-256 digest" : "is on no host that is in contact, or belongs to another owner";
  return new MesarchError("invalid", `${id}: the uploaded image ${printable(reference).slice(0, 300)} ${problem}`, {
    remedy: "Apply the file that builds the image or names its archive, which uploads it. mesarch service images lists the uploaded images.",
  });
}
