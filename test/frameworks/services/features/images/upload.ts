/** Makes images, and uploads them with the plain calls of the API. */
import { randomBytes } from "node:crypto";
import { IMAGES_PATH, MAX_PART_BYTES } from "../../../../../src/core/model/images/uploaded-images.ts";
import { blobOf } from "../../../../../src/frameworks/services/features/images/blobs.ts";

export interface TestImage {
  readonly manifest: Buffer;
  readonly blobs: readonly Buffer[];
}

/** Resolves with the body of the reply. */
export type Send = (method: string, path: string, body?: unknown) => Promise<any>;

/** A number stands for a layer of as many random bytes. */
export function imageOf(...layers: (Buffer | number)[]): TestImage {
  const blobs = [16, ...layers].map((each) => (typeof each === "number" ? randomBytes(each) : each));
  return { manifest: Buffer.from(JSON.stringify({ config: blobOf(blobs[0]), layers: blobs.slice(1).map(blobOf) })), blobs };
}

export function referenceOf({ manifest }: TestImage): string {
  return `uploads.mesarch/app@${blobOf(manifest).digest}`;
}

export function partPath(service: string, blob: Buffer, offset: number): string {
  return `${IMAGES_PATH}/blobs/${blobOf(blob).digest}?service=${service}&size=${blob.length}&offset=${offset}`;
}

export function askMissing(send: Send, service: string, { blobs }: TestImage): Promise<any> {
  return send("POST", `${IMAGES_PATH}/missing?service=${service}`, { blobs: blobs.map(blobOf) });
}

export function putManifest(send: Send, service: string, { manifest }: TestImage): Promise<any> {
  return send("PUT", `${IMAGES_PATH}/manifests/${blobOf(manifest).digest}?service=${service}`, manifest);
}

/** Returns the replies to the first and the last step. */
export async function upload(send: Send, service: string, image: TestImage): Promise<any> {
  const asked = await askMissing(send, service, image);
  for (const { digest, offset } of asked.missing) {
    const blob = image.blobs.find((each) => blobOf(each).digest === digest)!;
    for (let at = offset; at === offset || at < blob.length; at += MAX_PART_BYTES) {
      await send("PUT", partPath(service, blob, at), blob.subarray(at, at + MAX_PART_BYTES));
    }
  }
  return { ...asked, ...(await putManifest(send, service, image)) };
}
