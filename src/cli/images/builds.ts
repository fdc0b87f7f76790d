/**
 * Runs the builds of one `apply`, each once and after its bases. Besides its Compose names, which any other build on this machine can take,
 * each result gets a new tag until the command ends. Exports and dependent builds use that tag.
 */
import { randomUUID } from "node:crypto";
import { type BuiltImage, placeholderFor } from "../compose/local-images.ts";
import type { Io } from "../io.ts";
import type { BuildPlan } from "./build-plan.ts";
import { Builder, type BuilderName } from "./builder.ts";

interface BuildsOptions {
  readonly io: Io;
  readonly signal: AbortSignal;
  readonly builder?: BuilderName | undefined;
}

export class Builds implements AsyncDisposable {
  readonly #plan: BuildPlan;
  readonly #architecture: string;
  readonly #options: BuildsOptions;
  readonly #tags = new Map<BuiltImage, string>();
  #builder: Builder | undefined;

  constructor(plan: BuildPlan, architecture: string, options: BuildsOptions) {
    this.#plan = plan;
    this.#architecture = architecture;
    this.#options = options;
  }

  async builder(): Promise<Builder> {
    const { builder, io, signal } = this.#options;
    return (this.#builder ??= await Builder.find(builder, io, signal));
  }

  /** Returns the temporary tag. */
  async build(image: BuiltImage, scratch: string, note: (line: string) => void): Promise<string> {
    const known = this.#tags.get(image);
    if (known !== undefined) return known;
    const { build } = image;
    const { names, bases } = this.#plan.get(image)!;
    const contexts = new Map(Object.entries(build.serviceContexts ?? {}));
    const pins = new Map<string, string>();
    for (const { image: base, context } of bases) {
      const baseTag = await this.build(base, scratch, note);
      if (context !== undefined) (contexts.has(context) ? contexts : pins).set(context, baseTag);
    }
    const usesLocalImages = bases.length > 0;
    if (usesLocalImages && build.options.includes("--pull")) note("warning: pull has no effect, because the build uses an image of this project");
    note(`building ${build.context}${names.length > 0 ? ` as ${names[0]}` : ""}`);
    const tag = `localhost/mesarch/build:${randomUUID()}`;
    this.#tags.set(image, tag);
    // Without a lasting name, the image would be removed with its tag, and the next build would not find its layers.
    const lasting = names.length > 0 ? names : [`localhost/${placeholderFor(build.context)}`];
    const request = { build, tags: [tag, ...lasting], architecture: this.#architecture, contexts, pins, usesLocalImages, scratch };
    await (await this.builder()).build(request);
    return tag;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#tags.size > 0) await this.#builder?.removeTags([...this.#tags.values()].reverse());
  }
}
