/** Decides which images `mesarch service apply` takes from this machine. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import { addLocalImage, localArchiveOf, type LocalImage } from "../compose/local-images.ts";
import { frameworkApi } from "../framework-api.ts";
import { stopSignal } from "../io.ts";
import { Builder, type BuilderName } from "./builder.ts";
import { deployedUpload, provideImages, type ProvideOptions } from "./provide.ts";
import { imageUses, replaceImages } from "./references.ts";

export interface ImageFlags {
  readonly build?: boolean;
  readonly builder?: BuilderName;
  readonly dryRun?: boolean;
}

export interface ProjectImages {
  readonly localImages: ReadonlyMap<string, LocalImage>;
  readonly deployed: readonly App[];
  /** Returns the ids of the services whose tags no registry resolves. */
  readonly findUnresolved: () => Promise<readonly string[]>;
}

export async function withProjectImages<T>(client: Client, group: T, project: ProjectImages, flags: ImageFlags): Promise<T> {
  const pulled = new Set(flags.build === true ? [] : await imagesToPull(client, group, project, flags));
  return withImages(client, group, project.localImages, { deployed: project.deployed, pulled }, flags);
}

/** For a file of definitions. Returns the same object if it names no archive on this machine. */
export function withLocalArchives(client: Client, document: unknown, path: string, flags: ImageFlags): Promise<unknown> {
  const images = new Map<string, LocalImage>();
  const replaced = replaceImages(document, ({ service, reference }) => {
    const archive = localArchiveOf(reference);
    return archive && addLocalImage(images, service, { ...archive, path: resolve(dirname(path), archive.path) });
  });
  return withImages(client, images.size === 0 ? document : replaced, images, { deployed: [] }, flags);
}

async function withImages<T>(
  client: Client,
  document: T,
  images: ProjectImages["localImages"],
  known: Pick<ProvideOptions, "deployed" | "pulled">,
  flags: ImageFlags,
): Promise<T> {
  for (const reference of new Set(imageUses(document).map((use) => use.reference))) {
    if (!reference.startsWith("file:/") || !existsSync(reference.slice("file:".length))) continue;
    client.note(`${reference} is read on each agent's host. To upload it from here instead, name it by a relative path.`);
  }
  if (images.size === 0) return document;
  using stop = stopSignal(client.io);
  const api = frameworkApi(client, "services");
  const options = { api, io: client.io, signal: stop.signal, ...known, isDryRun: flags.dryRun === true, builder: flags.builder };
  return await provideImages(document, images, options);
}

/** As in Docker Compose, a service with both `image` and `build` is built if no registry has its image, and stays a built one. */
async function imagesToPull(client: Client, group: unknown, project: ProjectImages, { builder }: ImageFlags): Promise<string[]> {
  const { localImages, deployed } = project;
  // All names of one image share the decision.
  const uploaded = new Set([...localImages].flatMap(([name, image]) => (deployedUpload(deployed, name) === undefined ? [] : [image])));
  const names = [...localImages].flatMap(([name, image]) =>
    image.kind === "build" && image.isOptional === true && !uploaded.has(image) ? [name] : [],
  );
  if (names.length === 0) return [];
  // An image with a digest came from a registry, which may only be down.
  const known = new Set(deployed.flatMap(({ container, imageDigest }) => (imageDigest === undefined ? [] : [container?.docker?.image])));
  const unresolved = new Set(names.every((name) => known.has(name)) ? [] : await project.findUnresolved());
  const missing = new Set(
    imageUses(group).flatMap(({ service, reference }) => (unresolved.has(service) && !known.has(reference) ? [reference] : [])),
  );
  const built = new Set(Array.from(missing, (name) => localImages.get(name)));
  const pulled = names.filter((name) => !built.has(localImages.get(name)));
  for (const name of pulled) client.note(`${name} is pulled from its registry. To build it here instead, add --build.`);
  if (pulled.length === names.length) return pulled;
  try {
    await Builder.find(builder, client.io, new AbortController().signal);
    for (const name of names.filter((each) => missing.has(each))) client.note(`${name} cannot be pulled, so it is built here from now on.`);
    return pulled;
  } catch (error) {
    client.note(`warning: ${toMesarchError(error).message}`);
    return names;
  }
}
