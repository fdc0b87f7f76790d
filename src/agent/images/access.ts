/**
 * Records how a cached image was obtained, so that a restricted run gets it only with the same right (6.10). A proof is the digest of the
 * registry credentials that pulled the image, or of the identity of the archive that it was read from. For an uploaded image it
 * stands for the owner, and every run needs it (23.6).
 */
import type { ImageRequest } from "../../core/interfaces/images.ts";
import { openArchiveFile } from "./archive-file.ts";
import { digestOf } from "./manifest.ts";
import { isUpload } from "./uploaded.ts";
import type { Reference } from "../../core/model/image-reference.ts";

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
  await using file = await openArchiveFile(reference, user);
  const { dev, ino, size, ctimeNs } = await file.stat({ bigint: true });
  return digestOf(Buffer.from(`${dev}:${ino}:${size}:${ctimeNs}`));
}

/** Names the repository or archive of an image that not every task can obtain. Returns undefined for any other image. */
export async function privateScope(reference: Reference, { credentials, owner }: ImageRequest): Promise<string | undefined> {
  if (isUpload(reference)) return uploadScope(owner);
  if (reference.kind === "registry") return credentials === undefined ? undefined : `${reference.registry}/${reference.repository}`;
  return openArchiveFile(reference, ANY_USER).then(
    (file) => file.close().then(() => undefined),
    () => `file:${reference.path}`,
  );
}

export function provesAccess(labels: Readonly<Record<string, string>>, proof: string | undefined): boolean {
  return proofsIn(labels).some((known) => known === proof || known === UNRESTRICTED);
}

/** `earlier` are the labels that the same image had before. */
export function accessLabels(proof: string | undefined, earlier: Readonly<Record<string, string>> = {}): Record<string, string> {
  const proofs = [...new Set([...(proof === undefined ? [] : [proof]), ...proofsIn(earlier)])].slice(0, MAX_PROOFS);
  return proofs.length === 0 ? {} : { [LABEL]: proofs.join(" ") };
}

function uploadScope(owner: string = ""): string {
  return `uploaded by ${owner}`;
}

function proofsIn(labels: Readonly<Record<string, string>>): string[] {
  return labels[LABEL]?.split(" ") ?? [];
}
