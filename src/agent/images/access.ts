/**
 * Decides which runs may use what the agent has cached (6.13). A digest gives no right to either an image or a layer.
 *
 * An image records *proofs* of how it was obtained: the digest of the registry credentials that pulled it, of the identity of its
 * archive, or of the owner of its upload. A layer is stored under a key that names its *scope*, and only pulls of that scope find it.
 */
import type { ImageRequest } from "../../core/interfaces/images.ts";
import { onHostPath } from "../util/host-paths.ts";
import { openArchiveFile } from "./archive-file.ts";
import { chargeIn } from "./charges.ts";
import { chainIds, type Descriptor, digestOf } from "./manifest.ts";
import { isUpload } from "./uploaded.ts";
import type { Reference } from "../../core/model/images/image-reference.ts";

type Labels = Readonly<Record<string, string>>;

/** The pulls that may use each other's layers without receiving them from their own source. */
export interface LayerScope {
  /** Undefined for the layers that every task can obtain, in pulls that are trusted not to forge an image. */
  readonly name: string | undefined;
  /** Whether a layer's key also names its blob. A configuration can claim any diff ID, and no registry or store checks that. */
  readonly bindsBlobs: boolean;
}

/** Owns no file, and is in no group. */
const ANY_USER = { uid: -1, gid: -1, groups: [] };
const LABEL = "mesarch/access";
/** A label has room for 4 KiB. A run whose proof was evicted asks the registry again. */
const MAX_PROOFS = 32;
/** The image needs no credentials of a task: it is public, or the operator provides it to all tasks. */
const UNRESTRICTED = digestOf(Buffer.alloc(0));

/** Returns undefined if a pull would prove nothing. Rejects if the run's user cannot read the archive. */
export async function accessProof(reference: Reference, { credentials = "", user, owner }: ImageRequest): Promise<string | undefined> {
  if (isUpload(reference)) return digestOf(Buffer.from(uploadScope(owner)));
  if (reference.kind === "registry") return digestOf(Buffer.from(credentials));
  if (user === undefined) return undefined;
  return onHostPath(reference.path, async () => {
    await using file = await openArchiveFile(reference, user);
    const { dev, ino, size, ctimeNs } = await file.stat({ bigint: true });
    return digestOf(Buffer.from(`${dev}:${ino}:${size}:${ctimeNs}`));
  });
}

/** The proof of a pull from a registry that other projects may be unable to reach. No credentials have a digest of this form. */
export function isolatedProof({ credentials, owner, project }: ImageRequest): string {
  return `isolated-${digestOf(Buffer.from(JSON.stringify({ owner, project, credentials })))}`;
}

/** Whether a run may have the cached image with these labels. `proof` is the result of `accessProof`. */
export function mayUseImage(labels: Labels, reference: Reference, request: ImageRequest, proof: string | undefined): boolean {
  if (provesAccess(labels, proof) || provesAccess(labels, isolatedProof(request))) return true;
  if (request.user !== undefined || isUpload(reference)) return false;
  // The run may be root. But a deploy token that is limited to the project may have defined it.
  if (request.project === undefined || reference.kind === "archive") return true;
  const puller = chargeIn(labels);
  return puller === undefined || (puller.owner === request.owner && puller.project === request.project);
}

/** `isIsolated`: see `Source.isIsolated`. */
export async function layerScope(reference: Reference, request: ImageRequest, isIsolated: boolean): Promise<LayerScope> {
  const { credentials, user, owner, project } = request;
  // The store lets a deploy token name only the blobs that its project may use.
  if (isUpload(reference)) return { name: uploadScope(owner), bindsBlobs: true };
  const origin = reference.kind === "registry" ? `${reference.registry}/${reference.repository}` : `file:${reference.path}`;
  if (user === undefined && project === undefined && !isIsolated) {
    const isPublic = reference.kind === "registry" ? credentials === undefined : await isPublicArchive(reference);
    return { name: isPublic ? undefined : origin, bindsBlobs: false };
  }
  if (isIsolated) return { name: JSON.stringify({ isolated: origin, owner, project }), bindsBlobs: true };
  if (reference.kind === "registry" && credentials === undefined) return { name: `public at ${reference.registry}`, bindsBlobs: true };
  // An address or a path can pass to another owner. A deploy token cannot add an archive, so an owner's archives share their layers.
  const isOwnersArchive = reference.kind === "archive" && owner !== undefined;
  return { name: JSON.stringify({ origin: isOwnersArchive ? "archives" : origin, owner }), bindsBlobs: true };
}

/** Returns the key of each layer's snapshot. A scoped key must not look like a digest, which a configuration could name as its first layer. */
export function layerKeys({ name, bindsBlobs }: LayerScope, layers: readonly Descriptor[], diffIds: readonly string[]): string[] {
  if (name === undefined) return chainIds(diffIds);
  const parts = bindsBlobs ? diffIds.map((diffId, at) => `${layers[at]!.digest} ${diffId}`) : diffIds;
  return chainIds([name, ...parts])
    .slice(1)
    .map((id) => `${bindsBlobs ? "scoped" : "private"}-${id}`);
}

export function isLayerKey(key: string): boolean {
  return /^(?:scoped-|private-)?sha\d+:/.test(key);
}

export function provesAccess(labels: Labels, proof: string | undefined): boolean {
  return proofsIn(labels).some((known) => known === proof || known === UNRESTRICTED);
}

/** `earlier` are the labels that the same image had before. */
export function accessLabels(proof: string | undefined, earlier: Labels = {}): Record<string, string> {
  const proofs = [...new Set([...(proof === undefined ? [] : [proof]), ...proofsIn(earlier)])].slice(0, MAX_PROOFS);
  return proofs.length === 0 ? {} : { [LABEL]: proofs.join(" ") };
}

function isPublicArchive(reference: Extract<Reference, { kind: "archive" }>): Promise<boolean> {
  return onHostPath(reference.path, async () => (await openArchiveFile(reference, ANY_USER)).close()).then(
    () => true,
    () => false,
  );
}

function uploadScope(owner: string = ""): string {
  return `uploaded by ${owner}`;
}

function proofsIn(labels: Labels): string[] {
  return labels[LABEL]?.split(" ") ?? [];
}
