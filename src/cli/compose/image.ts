/** Reads the image of a service, and how this machine provides it if no registry does. */
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { parseReference } from "../../core/model/images/image-reference.ts";
import { isUploadedImage } from "../../core/model/images/uploaded-images.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import { readBuild, serviceContextsOf } from "./build.ts";
import type { Draft, Project } from "./draft.ts";
import { findByName, imageNamesOf } from "./image-names.ts";
import { addLocalImage, type BuiltImage, localArchiveOf, type LocalImage } from "./local-images.ts";
import { describeProblems, Report } from "./report.ts";
import { localPath } from "./sources.ts";

type PullPolicy = "always" | "missing" | "never" | "build";

export function readImage(draft: Draft): { image: string | undefined; forcePullImage: true | undefined } {
  const policy = draft.keys.read("pull_policy", readPullPolicy);
  draft.keys.withoutEffect("pull_refresh_after", "Remove it. To look for a newer image at each apply and restart, use pull_policy: always.");
  const name = draft.keys.read("image", (field) => readImageName(draft, field));
  const image = draft.keys.get("image") === undefined ? readBuiltImage(draft) : name;
  if (name !== undefined) readAlternative(draft, name, policy);
  if (draft.keys.get("build") === undefined) draft.keys.withoutEffect("platform", "Each agent pulls the image for its own architecture.");
  draft.keys.ignore("platform");
  return { image, forcePullImage: policy === "always" ? true : undefined };
}

function readBuiltImage(draft: Draft): string | undefined {
  const { keys, name, project } = draft;
  if (keys.get("build") === undefined) project.report.refuse(keys.self, "has no image", "Add the key image or build.");
  return keys.read("build", (field) => {
    const build = readBuild(draft, field, project.report);
    const isSame = (image: LocalImage): boolean => image.kind === "build" && image.isOptional === undefined && isDeepStrictEqual(image.build, build);
    const shared = project.localImages.entries().find(([, image]) => isSame(image))?.[0];
    const reference = shared ?? addLocalImage(project.localImages, name, { kind: "build", build });
    setBuiltImage(draft, reference, { kind: "build", build });
    return reference;
  });
}

/** The image keeps the names that other services have given it. */
function setBuiltImage(draft: Draft, reference: string, image: BuiltImage): void {
  const { localImages, report } = draft.project;
  const earlier = localImages.get(reference);
  if (earlier?.kind === "build" && !isDeepStrictEqual(earlier.build, image.build)) {
    report.warn(draft.keys.require("build"), `replaces another service's build of ${reference}`, "Give each build its own name in image.");
  }
  const names = [...((earlier?.kind === "build" && earlier.names) || []), ...imageNamesOf(draft)];
  localImages.set(reference, { ...image, names: [...new Set(names)] });
}

/** Call it when the `active` services have been read. It connects them to the images that other services build. */
export function linkBuilds({ localImages }: Project, all: readonly Draft[], active: readonly Draft[]): void {
  // As in Docker Compose, `service:NAME` builds that service's image even if its profile is not enabled.
  const needed = new Set(active);
  for (const draft of needed) {
    for (const [, , service] of serviceContextsOf(draft)) {
      const base = all.find(({ name }) => name === service);
      if (base === undefined || needed.has(base) || base.keys.get("build") === undefined) continue;
      needed.add(base);
      base.keys.read("build", (field) => {
        const image = { kind: "build", build: readBuild(base, field, base.project.report), names: imageNamesOf(base) } as const;
        addLocalImage(localImages, base.name, image);
      });
    }
  }
  const built = [...localImages.values()].filter((image) => image.kind === "build");
  for (const { keys } of active) {
    const name = keys.get("build") === undefined ? fieldAt(keys.self, "image")?.node : undefined;
    if (name?.kind !== "scalar" || typeof name.value !== "string" || localImages.get(name.value)?.kind === "build") continue;
    const image = findByName(built, name.value);
    if (image !== undefined) localImages.set(name.value, image);
  }
}

/** The definition keeps the name, so `apply` replaces it also in the services that use this image without building it. */
function readAlternative(draft: Draft, name: string, policy: PullPolicy | undefined): void {
  const { localImages, report } = draft.project;
  const field = draft.keys.get("build");
  if (field === undefined) {
    if (policy === "never" && !localImages.has(name) && !name.startsWith("file:")) localImages.set(name, { kind: "stored", name });
    return;
  }
  if (isUploadedImage(name) && localImages.has(name)) return report.warn(field, "has no effect", "The service uses the archive in image.");
  const isOptional = policy !== "build" && policy !== "never";
  // A build that may not be needed must not prevent the use of the registry's image.
  const own = isOptional ? new Report(Infinity) : report;
  const build = own.attempt(() => readBuild(draft, field, own));
  if (isOptional && own.errors.length > 0) report.warn(field, "has no effect", `It cannot be used: ${describeProblems(own.errors)[0]}`);
  else if (build !== undefined) setBuiltImage(draft, name, { kind: "build", build, isOptional });
}

function readImageName({ name: service, project }: Draft, field: Field): string {
  const name = field.string();
  const archive = localArchiveOf(name);
  if (archive !== undefined) return addLocalImage(project.localImages, service, { ...archive, path: resolve(localPath(field, archive.path)) });
  try {
    parseReference(name);
    return name;
  } catch (error) {
    return field.refuse(toMesarchError(error).message, "Correct the name, and check that its variables are set.");
  }
}

function readPullPolicy(field: Field): PullPolicy {
  if (field.string().startsWith("every_")) return "always";
  const policy = field.oneOf(["always", "daily", "weekly", "refresh", "missing", "if_not_present", "never", "build"]);
  return policy === "if_not_present" ? "missing" : policy === "daily" || policy === "weekly" || policy === "refresh" ? "always" : policy;
}
