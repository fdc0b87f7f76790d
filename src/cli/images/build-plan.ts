/** Finds out which images of a project each build needs first. */
import { isAbsolute, join } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { findByName, isSameImage, isTag } from "../compose/image-names.ts";
import type { Build, BuiltImage, LocalImage } from "../compose/local-images.ts";
import { imagesInDockerfile } from "./dockerfile.ts";

/** A Dockerfile has a few KiB, or more if scripts are embedded in it. */
const MAX_DOCKERFILE_BYTES = 16 * 1024 * 1024;

export interface PlannedBuild {
  /** The names that the result gets. */
  readonly names: readonly string[];
  /** They never form a cycle. */
  readonly bases: readonly Base[];
}

interface Base {
  readonly image: BuiltImage;
  /** The name of an additional context that may stand for it. */
  readonly context?: string | undefined;
}

export type BuildPlan = ReadonlyMap<BuiltImage, PlannedBuild>;

/** Plans the builds among `used`, and those among `all` that they name with `service:NAME`. Throws "invalid" for a cycle of such names. */
export async function planBuilds(used: readonly LocalImage[], all: readonly LocalImage[]): Promise<BuildPlan> {
  const known = all.filter((image) => image.kind === "build");
  const plan = new Map<BuiltImage, { names: readonly string[]; bases: Base[] }>();
  const add = (image: BuiltImage, path: readonly BuiltImage[]): void => {
    if (path.includes(image)) {
      const cycle = [...path.slice(path.indexOf(image)), image].map(({ names }) => names?.[0]).join(" -> ");
      throw new MesarchError("invalid", `the builds form the cycle ${cycle}`, { remedy: "Remove one of these entries of additional_contexts." });
    }
    if (plan.has(image)) return;
    const bases = Object.entries(image.build.serviceContexts ?? {}).flatMap(([context, name]) => {
      const base = findByName(known, name);
      return base === undefined ? [] : [{ image: base, context }];
    });
    plan.set(image, { names: [], bases });
    for (const base of bases) add(base.image, [...path, image]);
  };
  for (const image of used) if (image.kind === "build") add(image, []);

  const planned = [...plan.keys()];
  for (const [image, entry] of plan) {
    const sources = await sourcesOf(image.build);
    // Otherwise each apply would build on the result of the previous one.
    entry.names = (image.names ?? []).filter((name) => isTag(name) && !sources.some((source) => isSameImage(source.name, name)));
    for (const { name, context } of sources) {
      const base = findByName(planned, name);
      if (base !== undefined && !withBases(plan, base).has(image)) entry.bases.push({ image: base, context });
    }
  }
  return plan;
}

/** The Dockerfile of such a build cannot be read here, so any other build may be its base. */
export function hasUnknownBases(image: LocalImage): boolean {
  return image.kind === "build" && image.build.dockerfile === undefined && !isAbsolute(image.build.context);
}

function withBases(plan: BuildPlan, image: BuiltImage): Set<BuiltImage> {
  const found = new Set([image]);
  for (const each of found) for (const base of plan.get(each)!.bases) found.add(base.image);
  return found;
}

/** The names of the images that a build reads, apart from `serviceContexts`. */
async function sourcesOf(build: Build): Promise<{ name: string; context: string | undefined }[]> {
  const contexts = assignmentsOf(build, "--build-context");
  const images = imagesInDockerfile(await dockerfileOf(build), assignmentsOf(build, "--build-arg"));
  const direct = images.filter(({ name }) => !contexts.has(name) && !Object.hasOwn(build.serviceContexts ?? {}, name));
  return [
    // buildah compares the names of contexts with the text of FROM, and BuildKit with its value.
    ...direct.flatMap(({ name, written, isReplaceable }) =>
      Array.from(new Set([name, written]), (each) => ({ name, context: isReplaceable ? each : undefined })),
    ),
    ...[...contexts].flatMap(
      ([context, value]) =>
        /^docker-image:\/\/(.+)/
          .exec(value)
          ?.slice(1)
          .map((name) => ({ name, context })) ?? [],
    ),
  ];
}

function assignmentsOf({ options }: Build, option: string): Map<string, string> {
  const matches = options.map((each) => new RegExp(`^${option}=([^=]*)=(.*)`, "s").exec(each));
  return new Map(matches.flatMap((match) => (match === null ? [] : [[match[1]!, match[2]!]])));
}

/** Empty if it is in a Git repository. The builder reports a file that cannot be read. */
async function dockerfileOf({ context, options, dockerfile }: Build): Promise<string> {
  if (dockerfile !== undefined || !isAbsolute(context)) return dockerfile ?? "";
  const given = options.find((option) => option.startsWith("--file="))?.slice("--file=".length);
  const paths = given === undefined ? [join(context, "Dockerfile"), join(context, "Containerfile")] : [given];
  return (await Promise.all(paths.map((path) => readBounded(path, MAX_DOCKERFILE_BYTES).then(String, () => "")))).find((text) => text !== "") ?? "";
}
