/**
 * The three steps of an upload, and the check of the images that a change names. The caller checks permissions.
 *
 * A deploy token removes only the images of its own project (23.5). So that it finds room, an owner's own upload also removes images while
 * they take more than three quarters of the limit, or of the disk's room. A token's unapplied uploads do not count for that, and an owner's
 * upload always removes the images of tokens first.
 *
 * An owner's upload that needs room also deletes the blobs that belong to no image and that no upload has needed for 15 minutes, including
 * those of its tokens. A token deletes only such blobs of its own staging directory. A standby deletes those of the owner with every
 * removal.
 */
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import {
  isUploadedImage,
  MAX_PART_BYTES,
  type MissingResponse,
  type StoredImage,
  uploadedDigestOf,
} from "../../../../core/model/images/uploaded-images.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import { KeyedQueue } from "../../../../util/async/keyed-queue.ts";
import { Semaphore } from "../../../../util/async/semaphore.ts";
import { printable } from "../../../../util/base/printable.ts";
import { reserveFor } from "../../../../util/base/reserve.ts";
import { formatBytes } from "../../../../util/base/units.ts";
import { imageReferencesOf, onlyFills } from "../../definitions/image-references.ts";
import type { ServiceChange } from "../../views.ts";
import { type Blob, blobOf, blobsOfManifest, MAX_MANIFEST_BYTES } from "./blobs.ts";
import { type Entry, type ImageId, PENDING_MS } from "./catalog.ts";
import type { Coordinator } from "./coordinator.ts";
import type { OwnerStore } from "./owner-store.ts";
import { isInProject, type Portion, ProjectImages } from "./project-images.ts";
import { ABANDONED_MS } from "./replica.ts";
import { type Excess, excessOf, findRoom, type Limits, MAX_BLOBS_PER_OWNER, MAX_IMAGES_PER_OWNER } from "./room.ts";
import { imageKey, type ImageUse, type Survey } from "./uses.ts";

export interface Uploader {
  readonly owner: string;
  /** The id of a deploy token's project. */
  readonly project: string | undefined;
}

export interface Part extends Blob {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isCompressed: boolean;
}

/** Node has four threads for files and compression, which name lookups need too. */
const MAX_CONCURRENT_PARTS = 2;
/** Bounds the report of an instance. */
const MAX_IMAGES = 10_000;
/** The fraction of an owner's limit that its earlier versions leave free for deploy tokens. */
const KEPT_FOR_TOKENS = 0.25;
/** Stands for the manifest that will follow the blobs of an image. */
const COMING_MANIFEST: Blob = { digest: "manifest", size: MAX_MANIFEST_BYTES };
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386", ppc64: "ppc64le" };

export class Uploads {
  readonly coordinator: Coordinator;
  readonly bytesPerOwner: number;
  readonly #parts: Semaphore = new Semaphore(MAX_CONCURRENT_PARTS);
  /** An owner's steps run one at a time, so that two of them cannot both take the last room. */
  readonly #owners: KeyedQueue = new KeyedQueue();
  /** The owner and each of its tokens have one step at a time in that queue, so they take turns. */
  readonly #uploaders: KeyedQueue = new KeyedQueue();

  constructor(coordinator: Coordinator, bytesPerOwner: number) {
    this.coordinator = coordinator;
    this.bytesPerOwner = bytesPerOwner;
  }

  missing(uploader: Uploader, blobs: readonly Blob[]): Promise<MissingResponse> {
    const { project } = uploader;
    return this.#step(uploader, async (images, target) => {
      if (project !== undefined) await this.coordinator.review();
      const findMissing = (): MissingResponse["missing"] => target.claim(project === undefined ? blobs : images.outside(project, blobs));
      const removed = findMissing().length === 0 ? [] : await this.#makeRoom(uploader, images, [...blobs, COMING_MANIFEST]);
      // A removed image may have been the project's last one with some of the blobs.
      return { missing: findMissing(), architecture: ARCHITECTURES[process.arch] ?? process.arch, warnings: removed.flatMap(describeRelease) };
    });
  }

  putPart(uploader: Uploader, part: Part): Promise<void> {
    const { owner, project } = uploader;
    const { disk } = this.coordinator.replica;
    return this.#step(uploader, async (images, target) => {
      if (target.has(part)) return;
      if (target.blobs.get(part.digest)?.size !== part.size) {
        if (project !== undefined && images.outside(project, [part]).length === 0) return;
        await this.#makeRoom(uploader, images, [part]);
      }
      await this.#parts.acquire();
      try {
        const bytes = part.isCompressed ? await inflate(part.bytes) : part.bytes;
        if (part.offset + bytes.length > part.size) throw new MesarchError("invalid", "the part ends beyond the size of its blob");
        await disk.requireRoom(bytes.length);
        // Other blobs may have been begun with the same room.
        const { diskBytes, sharedBytes = 0 } = await this.#limitsOf(owner);
        if (bytes.length > diskBytes - reserveFor(disk.bytesByOwner().get(owner) ?? 0, sharedBytes)) throw this.#refusal("share");
        await target.write(part, part.offset, bytes);
      } finally {
        this.#parts.release();
      }
    });
  }

  putManifest(uploader: Uploader, digest: string, manifest: Uint8Array, serviceId: string): Promise<StoredImage> {
    const { coordinator } = this;
    const { owner, project } = uploader;
    return this.#step(uploader, async (images, target) => {
      const { store } = images;
      const blobs = blobsOfManifest(manifest);
      const own = blobOf(manifest);
      if (own.digest !== digest) throw new MesarchError("invalid", `the manifest has the digest ${own.digest}`);
      const isRepeated = project === undefined ? store.images.has(digest) : isInProject(store.images.get(digest), [], project);
      if (project !== undefined && !isRepeated) await coordinator.review();
      const sent = project === undefined ? blobs : images.outside(project, blobs);
      target.requireComplete(sent);
      // A claim would outlast a refusal, and then keep a token's blobs outside its share.
      using _held = store.hold(blobs);
      if (!isRepeated) {
        target.claim(sent);
        const total = coordinator.replica.disk.owners.values().reduce((sum, each) => sum + each.images.size, 0);
        if (total >= MAX_IMAGES - reserveFor(store.images.size, MAX_IMAGES)) {
          throw new MesarchError("exhausted", `the cluster has ${total} of at most ${MAX_IMAGES} uploaded images`, {
            remedy: "Use an image registry.",
          });
        }
        await this.#makeRoom(uploader, images, [...blobs, own]);
      }
      if (target !== store) for (const blob of sent) await store.take(blob, target);
      // The claim comes first, because it ends an earlier removal of this image.
      coordinator.claim({ owner, digest });
      await store.addImage(manifest, Math.floor(coordinator.replica.clock.wall()), [project ?? serviceId]);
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
        const local = this.coordinator.replica.disk.owners.get(image.owner)?.images.get(image.digest);
        if (project !== undefined && image.digest !== "" && !known.includes(reference) && !isInProject(local, await usesOf(image), project)) {
          // One refusal covers both cases, so that it does not reveal whether the image exists.
          throw new MesarchError("refused", `${id}: a deploy token may not use an image that is unknown, or was uploaded for another project`, {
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

  /** `target` is the store that receives the uploader's parts. */
  #step<T>({ owner, project }: Uploader, work: (images: ProjectImages, target: OwnerStore) => Promise<T>): Promise<T> {
    const { replica, catalog } = this.coordinator;
    const { disk } = replica;
    const usesOf = (digest: string): readonly ImageUse[] => catalog.entries.get(imageKey({ owner, digest }))?.uses ?? [];
    const run = async (): Promise<T> => {
      const store = await disk.storeOf(owner);
      const target = project === undefined ? store : await disk.stagingOf(owner, project);
      return work(new ProjectImages(store, disk.stagingsOf(owner), usesOf), target);
    };
    return this.#uploaders.run(JSON.stringify([owner, project]), () => this.#owners.run(owner, () => disk.translatingErrors(run)));
  }

  /** Returns the images that it has removed. */
  async #makeRoom(uploader: Uploader, images: ProjectImages, blobs: readonly Blob[]): Promise<Entry[]> {
    const { owner, project } = uploader;
    const { disk } = this.coordinator.replica;
    const portion = (): Portion => {
      if (project === undefined) return images.ofOwner(blobs);
      const added = images.outside(project, blobs);
      const kept = blobs.filter((blob) => !added.includes(blob));
      return images.ofProject(project, added, kept);
    };
    const removed = await this.#displace(uploader, images, portion, { isProject: project !== undefined });
    if (removed instanceof MesarchError) throw removed;
    if (project !== undefined || images.stagings.size === 0) return removed;
    // A token cannot remove the earlier versions of other projects, so they would come to fill its room.
    const available = Math.min(this.bytesPerOwner, (await disk.room()) + (disk.bytesByOwner().get(owner) ?? 0));
    const limits = { bytes: available * (1 - KEPT_FOR_TOKENS), diskBytes: Infinity };
    const trimmed = await this.#displace(uploader, images, () => images.withoutTokenUploads(blobs), limits);
    return trimmed instanceof MesarchError ? removed : [...removed, ...trimmed];
  }

  /** Removes images of the portion until its new blobs fit, and returns them. Returns the refusal if that is impossible. */
  async #displace(
    { owner, project }: Uploader,
    images: ProjectImages,
    portionOf: () => Portion,
    changes: Partial<Limits>,
  ): Promise<Entry[] | MesarchError> {
    const { coordinator } = this;
    const { replica, catalog } = coordinator;
    const measure = async (): Promise<[Portion, Limits]> => {
      const [limits, portion] = [await this.#limitsOf(owner), portionOf()];
      return [portion, { ...limits, others: portion.others, ...changes }];
    };
    const [before, limitsBefore] = await measure();
    if (excessOf(before.contents, before.blobs, limitsBefore) === undefined) return [];
    const since = catalog.claims;
    const mayRemove = await coordinator.jobImages.allowsMakingRoom(owner);
    await coordinator.review();
    const swept = project === undefined ? [images.store, ...images.stagings.values()] : [images.stagings.get(project)!];
    for (const store of swept) await store.remove([], replica.now() - PENDING_MS);
    // The unfinished uploads in the owner's store are not a token's, so it must leave their blobs for as long as they can be resumed.
    const neededSince = replica.now() - (project === undefined ? PENDING_MS : ABANDONED_MS);
    const [{ contents, blobs }, limits] = await measure();
    const dispensable = catalog.dispensable(owner, replica.now());
    // A token's uploads must not push out the images of other projects, even when the owner makes the room.
    dispensable.sort((a, b) => Number(images.isFromToken(b.digest)) - Number(images.isFromToken(a.digest)));
    const room = findRoom(contents, { blobs, neededSince, dispensable: dispensable.map(({ digest }) => digest) }, limits);
    if ("exceeds" in room) return this.#refusal(room.exceeds);
    const chosen = dispensable.filter(({ digest }) => room.removals.includes(digest));
    if (chosen.length > 0 && !mayRemove) return unknownJobImages();
    const removed = await coordinator.remove(chosen, since);
    if (removed.length > 0) await images.store.remove([], neededSince);
    if (removed.length < chosen.length) return new MesarchError("conflict", "the owner's images changed during the upload", { remedy: "Repeat it." });
    return removed;
  }

  /** Nothing is kept for others on an open cluster, or while only one owner has uploaded anything. */
  async #limitsOf(owner: string): Promise<Limits> {
    const { disk } = this.coordinator.replica;
    const diskBytes = await disk.room();
    const byOwner = disk.bytesByOwner();
    const stored = byOwner.values().reduce((sum, bytes) => sum + bytes, 0);
    const isShared = owner !== "" && byOwner.keys().some((other) => other !== owner);
    return { bytes: this.bytesPerOwner, diskBytes, sharedBytes: isShared ? Math.max(0, diskBytes + stored) : 0 };
  }

  #refusal(excess: Excess): MesarchError {
    if (excess === "share") {
      return new MesarchError("exhausted", "the disk for uploaded images is nearly full, and the rest is kept for owners with fewer images", {
        remedy:
          "See mesarch service images. Remove services that you do not need, purge those that mesarch data kept lists, or ask an operator for a larger disk.",
      });
    }
    if (excess === "project") {
      return new MesarchError("exhausted", "the project's images would take more than half of the room that the owner's other images leave", {
        remedy:
          "The owner can apply the project once with its own login, which removes the images of earlier versions. An operator can raise " +
          `--image-limit, or free space on the disk. An upload that was not applied gives way after ${PENDING_MS / 60_000} minutes.`,
      });
    }
    if (excess === "disk") return this.coordinator.replica.disk.fullError();
    const limit = excess === "bytes" ? formatBytes(this.bytesPerOwner) : `${MAX_IMAGES_PER_OWNER} images or ${MAX_BLOBS_PER_OWNER} layers`;
    return new MesarchError("exhausted", `the owner's uploaded images would exceed ${limit}, even without those of earlier versions`, {
      remedy:
        "See mesarch service images. Remove services that you do not need, purge those that mesarch data kept lists, " +
        "or ask an operator to raise --image-limit. " +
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
    remedy:
      "Repeat the upload in a few minutes. If cron is down, start it. If it is no longer used, remove it with mesarch framework teardown. " +
      "If the owner has thousands of jobs with uploaded images, remove some of them.",
  });
}

function absentImage(id: string, reference: string, { digest }: ImageId): MesarchError {
  const problem = digest === "" ? "has no SHA-256 digest" : "is on no host that is in contact, or belongs to another owner";
  return new MesarchError("invalid", `${id}: the uploaded image ${printable(reference).slice(0, 300)} ${problem}`, {
    remedy: "Apply the file that builds the image or names its archive, which uploads it. mesarch service images lists the uploaded images.",
  });
}
