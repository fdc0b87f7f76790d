/** A version of a service is pinned to one image: its tasks name the image by its tag and its digest. */
import { jsonLabelOf } from "./image-facts.ts";
import { isDigest } from "./image-reference.ts";
import type { Labelled } from "../labels.ts";
import { isUploadedImage } from "./uploaded-images.ts";

/** A task label: an `ImagePin` as JSON. */
export const IMAGE_PIN_LABEL = "mesarch.image_pin";
export const MAX_IMAGE_PEERS = 6;

export interface ImagePin {
  /** The framework has added the digest to the reference in the definition. */
  readonly isFromTag: boolean;
  /** The addresses of agents that have run the image. */
  readonly peers: readonly string[];
}

export function imagePinOf(task: Labelled): ImagePin {
  const { isFromTag, peers } = jsonLabelOf(task, IMAGE_PIN_LABEL) ?? {};
  const listed: unknown[] = Array.isArray(peers) ? peers.slice(0, MAX_IMAGE_PEERS) : [];
  return { isFromTag: isFromTag === true, peers: listed.filter((peer) => typeof peer === "string") };
}

/** Whether the reference names an image in a registry by a tag alone. */
export function isTagReference(reference: string): boolean {
  return !reference.startsWith("file:") && !isUploadedImage(reference) && !reference.includes("@");
}

export function digestIn(reference: string): string | undefined {
  const digest = reference.slice(reference.lastIndexOf("@") + 1);
  return !reference.startsWith("file:") && reference.includes("@") && isDigest(digest) ? digest : undefined;
}

export function withoutDigest(reference: string): string {
  return digestIn(reference) === undefined ? reference : reference.slice(0, reference.lastIndexOf("@"));
}

/** The first 12 hexadecimal digits, as Docker shows them. */
export function shortDigest(digest: string): string {
  return digest.slice(0, digest.indexOf(":") + 13);
}
