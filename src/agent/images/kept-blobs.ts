/** The image of a service keeps its documents and compressed layers in containerd, so that other agents can fetch them. */
import { createHash } from "node:crypto";
import { MesarchError } from "../../util/base/errors.ts";
import { ImagesService } from "../../wire/gen/containerd/images.ts";
import type { Containerd } from "./containerd.ts";
import type { Descriptor } from "./manifest.ts";

type Labels = Readonly<Record<string, string>>;

/** A label prefix. containerd does not collect the blob whose digest is the label's value. */
const BLOB = "containerd.io/gc.ref.content.mesarch.";
/** See `PullOptions.scope`. */
const SCOPE = "mesarch/scope";

export function blobLabels(digests: readonly string[], scope: string | undefined): Labels {
  return { ...Object.fromEntries(digests.map((digest, at) => [`${BLOB}${at}`, digest])), ...(scope !== undefined && { [SCOPE]: scope }) };
}

export function blobLabelsIn(labels: Labels): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([name]) => name.startsWith(BLOB) || name === SCOPE));
}

export function withoutBlobLabels(labels: Labels): Labels {
  const omitted = blobLabelsIn(labels);
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !(name in omitted)));
}

export function keptBlobs(labels: Labels): string[] {
  return Object.entries(labels).flatMap(([name, digest]) => (name.startsWith(BLOB) ? [digest] : []));
}

/** containerd stores a blob once for all images, so an image could obtain these blobs by naming their digests. */
export async function privateBlobs(containerd: Containerd, ownScope: string | undefined, signal: AbortSignal): Promise<Set<string>> {
  const { images } = await containerd.call(ImagesService.list, { filters: [`labels."${SCOPE}"`] }, { signal });
  return new Set(images.flatMap(({ labels }) => (labels[SCOPE] === ownScope ? [] : keptBlobs(labels))));
}

/** Proves that a source has a blob, without storing it. Rejects with `invalid`. */
export async function verifyBlob({ digest }: Descriptor, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  const [algorithm = "", expected] = digest.split(":");
  const hash = createHash(algorithm);
  for await (const chunk of bytes) hash.update(chunk);
  if (hash.digest("hex") !== expected) throw new MesarchError("invalid", `the data received for ${digest} does not match its digest or size`);
}
