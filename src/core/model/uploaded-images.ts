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
/** The size of a part before compression. */
export const MAX_PART_BYTES = 4 * 1024 * 1024;

/** Lists the configuration and the layers of one image. The request is refused if they exceed the owner's or the disk's room. */
export interface MissingRequest {
  readonly blobs: readonly { readonly digest: string; readonly size: number }[];
}

export interface MissingResponse {
  /** `offset` is the number of bytes that an earlier attempt has left. */
  readonly missing: readonly { readonly digest: string; readonly offset: number }[];
}

export interface StoredImage {
  /** The number of hosts that have the whole image on disk. */
  readonly hosts: number;
  /** The number that the client should wait for, by repeating the request: 2, or 1 if the framework runs on a single host. */
  readonly wantedHosts: number;
}

export function isUploadedImage(reference: string): boolean {
  return reference.startsWith(`${UPLOADS_HOST}/`);
}
