/** Builds, packs and uploads the local images of `mesarch service apply`, and gives the definitions their final references. */
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../agent/images/manifest.ts";
import { isUploadedImage, UPLOADS_HOST } from "../../core/model/uploaded-images.ts";
import type { ApiClient } from "../../sdk/delegation/api-client.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type LocalImage, placeholderFor } from "../compose/local-images.ts";
import type { Io } from "../io.ts";
import { Builder, type BuilderName } from "./builder.ts";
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
  /** Nothing is built or uploaded. */
  readonly isDryRun: boolean;
  readonly builder?: BuilderName | undefined;
}

/** `images` has the references that are replaced. */
export async function provideImages<T>(document: T, images: ReadonlyMap<string, LocalImage>, options: ProvideOptions): Promise<T> {
  const uses = imageUses(document).filter(({ reference }) => images.has(reference));
  if (uses.length === 0) return document;
  // Archives can be larger than a /tmp that is in memory.
  const directory = await mkdtemp(join(options.io.env["TMPDIR"] ?? "/var/tmp", "mesarch-")).catch(() => mkdtemp(join(tmpdir(), "mesarch-")));
  try {
    const provider = new Provider(options, await clusterArchitecture(options, uses[0]!.service), join(directory, "image"));
    const references = new Map<string, string>();
    for (const [reference, own] of Map.groupBy(uses, (use) => use.reference)) {
      references.set(reference, await provider.provide(images.get(reference)!, own));
    }
    return replaceImages(document, ({ reference }) => references.get(reference));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Returns the reference under which the cluster runs an earlier upload of the same name, if there is one. */
export function deployedUpload(deployed: unknown, reference: string): string | undefined {
  const name = nameOf(reference);
  return imageUses(deployed).find((use) => use.reference.split(/[:@]/, 1)[0] === name)?.reference;
}

function nameOf(reference: string): string {
  return isUploadedImage(reference) ? reference : placeholderFor(reference);
}

/** Also finds out, before a long build, whether the cluster would accept an upload. */
async function clusterArchitecture({ api, signal }: ProvideOptions, service: string): Promise<string> {
  try {
    return (await askMissing({ api, service, signal }, [])).architecture;
  } catch (cause) {
    if (!(cause instanceof MesarchError) || cause.code !== "not_found") throw cause;
    throw new MesarchError("refused", `${service} needs an upload, which this release of the services framework does not accept`, {
      remedy: "Upgrade the cluster, or push the image to a registry and name it in image.",
      cause,
    });
  }
}

class Provider {
  readonly #options: ProvideOptions;
  readonly #architecture: string;
  /** The directory for the files of one image at a time. */
  readonly #scratch: string;
  #builder: Builder | undefined;

  constructor(options: ProvideOptions, architecture: string, scratch: string) {
    this.#options = options;
    this.#architecture = architecture;
    this.#scratch = scratch;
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
    await rm(this.#scratch, { recursive: true, force: true });
    await mkdir(this.#scratch);
    const { file, tag } = image.kind === "directory" ? await this.#pack(image, uses) : { file: await this.#open(image, uses[0]!, note) };
    await using opened = file;
    if (![this.#architecture, ""].includes(opened.architecture)) {
      note(`warning: it is built for ${opened.architecture}, but the cluster's masters are ${this.#architecture}`);
    }
    // The services of a project can have different owners, and each needs its own copy.
    const services = isDryRun ? [] : [...new Set(uses.map((use) => use.service))];
    for (const [index, service] of services.entries()) await upload(opened, { api, service, isRepeated: index > 0, note, signal });
    return `${name}${tag === undefined ? "" : `:${tag}`}@${digestOf(opened.manifest)}`;
  }

  async #open(image: Exclude<LocalImage, { kind: "directory" }>, use: ImageUse, note: (line: string) => void): Promise<ImageFile> {
    const { io, signal, builder: chosen } = this.#options;
    const path = join(this.#scratch, "image.tar");
    if (image.kind === "archive") return openArchive(image, this.#architecture, path, signal);
    const builder = (this.#builder ??= await Builder.find(chosen, io, signal));
    if (image.kind === "stored") await builder.save(image.name, path);
    else {
      note(`building ${image.build.context}`);
      await builder.build(image.build, `localhost/${placeholderFor(use.service).replace(UPLOADS_HOST, "mesarch")}`, this.#architecture, path);
    }
    const architecture = (image.kind === "build" ? image.build.platform?.split("/")[1] : undefined) ?? this.#architecture;
    return openArchive({ kind: "archive", path }, architecture, `${path}.plain`, signal);
  }

  /**
   * A fresh checkout has new modification times, and must not cause a rollout. But web servers need a later time for changed files.
   * So all files of a mounted directory get the time at which this content was first applied, and the tag remembers it.
   */
  async #pack(image: Extract<LocalImage, { kind: "directory" }>, uses: readonly ImageUse[]): Promise<{ file: ImageFile; tag?: string }> {
    const files = await listFiles(image.path, image.isFile === true);
    if (uses.every(({ isFill }) => isFill)) return { file: await packFiles(files, undefined) };
    const hash = await contentHash(files);
    const earlier = new RegExp(`:${hash}-(\\d+)@`).exec(deployedUpload(this.#options.deployed, uses[0]!.reference) ?? "")?.[1];
    const seconds = Number(earlier ?? Math.floor(Date.now() / 1_000));
    return { file: await packFiles(files, new Date(seconds * 1_000)), tag: `${hash}-${seconds}` };
  }
}
