/** Images that `apply` makes on this machine and uploads. Until then, definitions name each by a placeholder, or by its name in the file. */
import { UPLOADS_HOST } from "../../core/model/images/uploaded-images.ts";

export type LocalImage =
  | LocalArchive
  /** The user's docker, podman or buildah has it. */
  | { readonly kind: "stored"; readonly name: string }
  | DirectoryImage
  | BuiltImage;

/** Several references can have the same object, which is then built once. */
export interface BuiltImage {
  readonly kind: "build";
  readonly build: Build;
  /** The names that Docker Compose gives it in the builder's store. */
  readonly names?: readonly string[];
  /** An optional build is needed only if no registry has the image. */
  readonly isOptional?: boolean;
}

/** The image has one layer, with the content of the directory at its root. With `isFile`, the layer has only that file, as `/file`. */
export interface DirectoryImage {
  readonly kind: "directory";
  readonly path: string;
  readonly isFile?: boolean | undefined;
  /** The relative paths of subdirectories that are packed empty. */
  readonly hidden?: readonly string[] | undefined;
  /** Its edits reach a volume to which a container has written. */
  readonly overwrites?: boolean | undefined;
}

export interface LocalArchive {
  readonly kind: "archive";
  readonly path: string;
  /** Selects one of several images. */
  readonly tag?: string | undefined;
}

export interface Build {
  /** An absolute path, or the URL of a Git repository. */
  readonly context: string;
  /** The options that `docker build`, `podman build` and `buildah build` have in common. */
  readonly options: readonly string[];
  /** The variables that its secrets name. They may come from `.env`, which the builder does not read. */
  readonly environment?: NodeJS.ProcessEnv | undefined;
  /** For each additional context of the form `service:NAME`, the name of that service's image. */
  readonly serviceContexts?: Readonly<Record<string, string>> | undefined;
  /** The text of `dockerfile_inline`. */
  readonly dockerfile?: string | undefined;
  /** Default: that of the cluster. */
  readonly platform?: string | undefined;
}

/** An archive with a relative path is on this machine, as in `file:./shop.tar#web:1` or `./shop.tar`. An absolute one is on the agents. */
export function localArchiveOf(reference: string): LocalArchive | undefined {
  const [name = "", tag] = reference.split("#", 2);
  const path = name.replace(/^file:/, "");
  const isArchive = /^\.\.?\//.test(path) || (path !== name && !path.startsWith("/") && /\.(?:tar|tar\.gz|tgz)$/.test(path));
  return isArchive ? { kind: "archive", path, tag } : undefined;
}

export function placeholderFor(name: string): string {
  const parts = name.toLowerCase().match(/[a-z0-9]+/g) ?? ["image"];
  return `${UPLOADS_HOST}/${parts.slice(-8).join("-")}`;
}

/** Adds the image under a name that is not taken, unless it is there already. Returns its reference. */
export function addLocalImage(images: Map<string, LocalImage>, name: string, image: LocalImage): string {
  const text = JSON.stringify(image);
  for (const [reference, other] of images) if (JSON.stringify(other) === text) return reference;
  const first = placeholderFor(name);
  let reference = first;
  for (let number = 2; images.has(reference); number += 1) reference = `${first}-${number}`;
  images.set(reference, image);
  return reference;
}
