/** Images that `apply` makes on this machine and uploads. Until then, definitions name each by a reference without a digest. */
import { UPLOADS_HOST } from "../../core/model/uploaded-images.ts";

export type LocalImage =
  | { readonly kind: "archive"; readonly path: string; readonly tag?: string | undefined }
  /** The image has one layer, with the content of the directory at its root. With `isFile`, the layer has only that file, as `/file`. */
  | { readonly kind: "directory"; readonly path: string; readonly isFile?: boolean | undefined }
  | { readonly kind: "build"; readonly build: Build };

export interface Build {
  /** An absolute path, or the URL of a Git repository. */
  readonly context: string;
  /** The options that `docker build`, `podman build` and `buildah build` have in common. */
  readonly options: readonly string[];
  /** The text of `dockerfile_inline`. */
  readonly dockerfile?: string | undefined;
}

/** Adds the image under a name that is not taken, unless it is there already. Returns its reference. */
export function addLocalImage(images: Map<string, LocalImage>, name: string, image: LocalImage): string {
  const text = JSON.stringify(image);
  for (const [reference, other] of images) if (JSON.stringify(other) === text) return reference;
  const words = name.toLowerCase().match(/[a-z0-9]+/g) ?? ["image"];
  const first = `${UPLOADS_HOST}/${words.slice(0, 8).join("-")}`;
  let reference = first;
  for (let number = 2; images.has(reference); number += 1) reference = `${first}-${number}`;
  images.set(reference, image);
  return reference;
}
