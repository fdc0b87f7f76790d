/**
 * Images that are uploaded to the cluster (section 23). The instances of the services framework keep them on their disks, for each owner.
 * A definition names one as `uploads.mesarch/NAME@DIGEST`. The digest is that of its OCI manifest, and the name is only for people.
 *
 * An upload has three steps, each of which can be repeated. `service` is the id of a service that will use the image: the caller must
 * be allowed to apply it, and the image belongs to the owner that it has or will have.
 *
 *     POST  IMAGES_PATH/missing?service=ID                             MissingRequest -> MissingResponse
 *     PUT   IMAGES_PATH/blobs/DIGEST?service=ID&size=N&offset=N        one part of a blob; with &encoding=gzip it is compressed
 *     PUT   IMAGES_PATH/manifests/DIGEST?service=ID                    the manifest -> StoredImage
 *
 * A part at an offset beyond the received bytes, and a manifest whose blobs are incomplete, get "conflict". The client then asks again.
 */

export const UPLOADS_HOST = "uploads.mesarch";
export const IMAGES_PATH = "/mesarch/v1/images";
/** Every instance answers `GET IMAGE_BLOBS_PATH/DIGEST?owner=PRINCIPAL&offset=N` for agents and other instances. A manifest is a blob too. */
export const IMAGE_BLOBS_PATH = "/mesarch/v1/image-store/blobs";
/** The size of a part before compression. The request's body has the same limit. */
export const MAX_PART_BYTES = 4 * 1024 * 1024;

/** Lists the configuration and the layers of one image. The request is refused if they exceed the owner's or the disk's room. */
export interface MissingRequest {
  readonly blobs: readonly { readonly digest: string; readonly size: number }[];
}

export interface MissingResponse {
  /** `offset` is the number of bytes that an earlier attempt has left. */
  readonly missing: readonly { readonly digest: string; readonly offset: number }[];
  /** The processor architecture of the active instance's host, by its name in images, such as `amd64`. */
  readonly architecture: string;
  /** Names the earlier versions whose images were removed to make room. */
  readonly warnings: readonly string[];
}

export interface StoredImage {
  /** The number of hosts that have the whole image on disk. */
  readonly hosts: number;
  /** The number that the client should wait for, by repeating the request: 2, or 1 if the framework runs on a single host. */
  readonly wantedHosts: number;
  /** Set if waiting is of no use, because no other host can copy the image now. */
  readonly obstacle?: string | undefined;
}

export function isUploadedImage(reference: string): boolean {
  return reference.startsWith(`${UPLOADS_HOST}/`);
}

/** Returns undefined unless the reference names an uploaded image by a digest. */
export function uploadedDigestOf(reference: string): string | undefined {
  const digest = reference.slice(reference.lastIndexOf("@") + 1);
  return isUploadedImage(reference) && isUploadDigest(digest) ? digest : undefined;
}

export function isUploadDigest(text: unknown): text is string {
  return typeof text === "string" && /^sha256:[0-9a-f]{64}$/.test(text);
}
