/** Describes the uploaded images for `mesarch service images`, and warns of those that are at risk. */
import type { App } from "../../definitions/app.ts";
import { onlyFills } from "../../definitions/image-references.ts";
import { totalSize } from "./blobs.ts";
import type { Coordinator } from "./coordinator.ts";
import { imageOfKey, type ImageUse, type Survey, uploadsOf } from "./uses.ts";

export interface ImageView {
  readonly owner: string;
  readonly digest: string;
  /** The names under which definitions use it. */
  readonly names: readonly string[];
  /** In bytes, including the layers that it shares. Undefined unless the active instance has the image. */
  readonly size?: number | undefined;
  readonly uploadedAt?: string | undefined;
  /** The hosts that have it, and are in contact. */
  readonly hosts: readonly string[];
  readonly wantedHosts: number;
  readonly uses: readonly Omit<ImageUse, "name">[];
}

export interface ImageList {
  readonly images: readonly ImageView[];
  /** A shared layer counts once. */
  readonly usage: readonly { readonly owner: string; readonly bytes: number; readonly limitBytes: number }[];
}

/** Includes the images that services need but no host has. Newest first. */
export function listImages(coordinator: Coordinator, { uses }: Survey, owners: ReadonlySet<string>, limitBytes: number): ImageList {
  const { catalog, replica } = coordinator;
  const images = [...new Set([...catalog.entries.keys(), ...uses.keys()])].flatMap((key): ImageView[] => {
    const image = imageOfKey(key);
    if (!owners.has(image.owner)) return [];
    const users = uses.get(key) ?? [];
    const hosts = catalog.hostsOf(image, replica.now());
    if (hosts.length === 0 && users.every(({ kind }) => kind === "earlier")) return [];
    const local = replica.disk.owners.get(image.owner)?.images.get(image.digest);
    const storedAt = catalog.entries.get(key)?.storedAt;
    const view = {
      ...image,
      names: [...new Set(users.map(({ name }) => name))],
      size: local && totalSize(local.blobs),
      uploadedAt: storedAt ? new Date(storedAt).toISOString() : undefined,
      hosts,
      wantedHosts: coordinator.stored(image).wantedHosts,
      uses: users.map(({ id, version, kind }) => ({ id, version, kind })),
    };
    return [view];
  });
  images.sort((a, b) => (b.uploadedAt ?? "").localeCompare(a.uploadedAt ?? ""));
  const bytesByOwner = replica.disk.bytesByOwner();
  const usage = Array.from(owners, (owner) => ({ owner, bytes: bytesByOwner.get(owner) ?? 0, limitBytes }));
  return { images, usage };
}

/** Returns undefined if the definition's images are on enough hosts, or are about to be. */
export function imageWarning(coordinator: Coordinator, owner: string, app: App): string | undefined {
  if (!coordinator.isSettled) return undefined;
  const images = uploadsOf(app)
    .map(({ name, digest }) => ({ name, digest, ...coordinator.stored({ owner, digest }) }))
    .filter(({ hosts, digest }) => hosts > 0 || !onlyFills(app, digest));
  const lost = images.find(({ hosts }) => hosts === 0);
  if (lost !== undefined) {
    return `no host has the uploaded image ${lost.name}, so only agents that have cached it can run it. Apply the service's file again`;
  }
  const single = images.find(({ obstacle }) => obstacle !== undefined);
  return single && `the uploaded image ${single.name} is on one host only: ${single.obstacle}`;
}
