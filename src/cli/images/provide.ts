/** Builds, packs and uploads the local images of `mesarch service apply`, and gives the definitions their final references. */
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../agent/images/manifest.ts";
import { OVERWRITE_SUFFIX } from "../../core/model/containers/local-mounts.ts";
import { isUploadedImage, UPLOADS_HOST } from "../../core/model/images/uploaded-images.ts";
import type { ApiClient } from "../../sdk/delegation/api-client.ts";
import { type DirectoryImage, type LocalImage, placeholderFor } from "../compose/local-images.ts";
import type { Io } from "../io.ts";
import { hasUnknownBases, planBuilds } from "./build-plan.ts";
import type { BuilderName } from "./builder.ts";
import { Builds } from "./builds.ts";
import { contentHash, listFiles, packFiles } from "./directory.ts";
import { type ImageFile, openArchive } from "./image-file.ts";
import { type ImageUse, imageUses, replaceImages } from "./references.ts";
import { askMissing, upload } from "./upload.ts";

export interface ProvideOptions {
  readonly api: Pick<ApiClient, "call">;
  readonly io: Io;
  readonly signal: AbortSignal;
  /** The definitions that the cluster has now. */
  readonly deployed: unknown;
  /** The references that stay, because a registry has them. */
  readonly pulled?: ReadonlySet<string>;
  /** Nothing is built or uploaded. */
  readonly isDryRun: boolean;
  readonly builder?: BuilderName | undefined;
}

/** `images` has the references that are replaced. */
export async function provideImages<T>(document: T, images: ReadonlyMap<string, LocalImage>, options: ProvideOptions): Promise<T> {
  const uses = imageUses(document).filter(({ reference }) => images.has(reference) && options.pulled?.has(reference) !== true);
  if (uses.length === 0) return document;
  const architecture = await clusterArchitecture(options, uses[0]!.service);
  const used = uses.map(({ reference }) => images.get(reference)!);
  await using builds = new Builds(await planBuilds(used, [...images.values()]), architecture, options);
  const provider = new Provider(options, architecture, builds);
  const references = new Map<string, string>();
  const rankOf = ({ reference }: ImageUse): number => Number(hasUnknownBases(images.get(reference)!));
  for (const [reference, own] of Map.groupBy(
    uses.toSorted((a, b) => rankOf(a) - rankOf(b)),
    (use) => use.reference,
  )) {
    references.set(reference, await provider.provide(images.get(reference)!, own));
  }
  return replaceImages(document, ({ reference }) => references.get(reference));
}

/** Returns the reference under which the cluster runs an earlier upload of the same name, if there is one. */
export function deployedUpload(deployed: unknown, reference: string): string | undefined {
  const name = nameOf(reference);
  return imageUses(deployed).find((use) => use.reference.split(/[:@]/, 1)[0] === name)?.reference;
}

function nameOf(reference: string): string {
  return isUploadedImage(reference) ? reference : placeholderFor(reference);
}

async function clusterArchitecture({ api, signal }: ProvideOptions, service: string): Promise<string> {
  return (await askMissing({ api, service, signal }, [])).architecture;
}

/** Archives can be larger than a /tmp that is in memory. */
async function scratchDirectory({ env }: Io, parent: string | undefined): Promise<AsyncDisposable & { readonly path: string }> {
  return mkdtempDisposable(join(parent ?? env["TMPDIR"] ?? "/var/tmp", "mesarch-")).catch(() => mkdtempDisposable(join(tmpdir(), "mesarch-")));
}

class Provider {
  readonly #options: ProvideOptions;
  readonly #architecture: string;
  readonly #builds: Builds;

  constructor(options: ProvideOptions, architecture: string, builds: Builds) {
    this.#options = options;
    this.#architecture = architecture;
    this.#builds = builds;
  }

  /** All `uses` have the same reference. Returns the one that replaces it. */
  async provide(image: LocalImage, uses: readonly ImageUse[]): Promise<string> {
    const { api, io, signal, deployed, isDryRun } = this.#options;
    const { reference } = uses[0]!;
    const name = nameOf(reference);
    const note = (line: string): void => void io.stderr.write(`image ${name.slice(UPLOADS_HOST.length + 1)}: ${line}\n`);
    if (isDryRun && (image.kind === "build" || image.kind === "stored")) {
      note(`a dry run does not ${image.kind === "build" ? "build" : "export"} it, so it does not show whether the image has changed`);
      return deployedUpload(deployed, reference) ?? name;
    }
    const builder = image.kind === "build" || image.kind === "stored" ? await this.#builds.builder() : undefined;
    await using scratch = await scratchDirectory(io, builder?.sharedDirectory);
    const { file, tag, same } = image.kind === "directory" ? await this.#pack(image, uses) : { file: await this.#open(image, scratch.path, note) };
    await using opened = file;
    if (same?.endsWith(digestOf(opened.manifest)) === false) return same;
    if (![this.#architecture, ""].includes(opened.architecture)) {
      note(`warning: it is built for ${opened.architecture}, but the cluster's masters are ${this.#architecture}`);
    }
    // The services of a project can have different owners, and each needs its own copy.
    const services = isDryRun ? [] : [...new Set(uses.map((use) => use.service))];
    for (const [index, service] of services.entries()) await upload(opened, { api, service, isRepeated: index > 0, note, signal });
    return `${name}${tag === undefined ? "" : `:${tag}`}@${digestOf(opened.manifest)}`;
  }

  async #open(image: Exclude<LocalImage, { kind: "directory" }>, scratch: string, note: (line: string) => void): Promise<ImageFile> {
    const { signal } = this.#options;
    const path = join(scratch, "image.tar");
    if (image.kind === "archive") return openArchive(image, this.#architecture, path, signal);
    const builder = await this.#builds.builder();
    if (image.kind === "stored") await builder.save(image.name, path);
    else await builder.saveBuilt(image.build, await this.#builds.build(image, scratch, note), path);
    const architecture = (image.kind === "build" ? image.build.platform?.split("/")[1] : undefined) ?? this.#architecture;
    return openArchive({ kind: "archive", path }, architecture, `${path}.plain`, signal);
  }

  /**
   * A fresh checkout has new modification times, and must not cause a rollout. But web servers need a later time for changed files.
   * So all files of a mounted directory get the time at which this content was first applied, and the tag remembers it.
   * The files of a fill keep their times, so `same` is a deployed image that differs at most in those, and in `.git`.
   */
  async #pack(image: DirectoryImage, uses: readonly ImageUse[]): Promise<{ file: ImageFile; tag?: string; same?: string | undefined }> {
    const files = await listFiles(image.path, image.isFile === true, image.hidden);
    if (uses.every(({ isFill }) => isFill)) {
      const own = await contentHash(files.filter(({ name }) => !/^\.git(?:\/|$)/.test(name)));
      const tags = [own + OVERWRITE_SUFFIX, ...(image.overwrites === true ? [] : [own])];
      const known = imageUses(this.#options.deployed).map(({ reference }) => reference);
      const deployedAs = (tag: string): string | undefined => known.find((other) => other.startsWith(`${uses[0]!.reference}:${tag}@`));
      const tag = tags.find(deployedAs) ?? tags.at(-1)!;
      return { file: await packFiles(files, undefined), tag, same: deployedAs(tag) };
    }
    const hash = await contentHash(files);
    const earlier = new RegExp(`:${hash}-(\\d+)@`).exec(deployedUpload(this.#options.deployed, uses[0]!.reference) ?? "")?.[1];
    const seconds = Number(earlier ?? Math.floor(Date.now() / 1_000));
    return { file: await packFiles(files, new Date(seconds * 1_000)), tag: `${hash}-${seconds}` };
  }
}
