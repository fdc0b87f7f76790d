/** Reads the image of a service, and how this machine provides it if no registry does. */
import { resolve } from "node:path";
import { parseReference } from "../../core/model/image-reference.ts";
import { isUploadedImage } from "../../core/model/uploaded-images.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import { readBuild } from "./build.ts";
import type { Draft } from "./draft.ts";
import { addLocalImage, localArchiveOf } from "./local-images.ts";
import { describeProblems, Report } from "./report.ts";
import { localPath } from "./sources.ts";

type PullPolicy = "always" | "missing" | "never" | "build";

export function readImage(draft: Draft): { image: string | undefined; forcePullImage: true | undefined } {
  const policy = draft.keys.read("pull_policy", readPullPolicy);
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
  return keys.read("build", (field) => addLocalImage(project.localImages, name, { kind: "build", build: readBuild(draft, field, project.report) }));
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
  const own = isOptional ? new Report() : report;
  const build = own.attempt(() => readBuild(draft, field, own));
  if (isOptional && own.errors.length > 0) report.warn(field, "has no effect", `It cannot be used: ${describeProblems(own.errors)[0]}`);
  else if (build !== undefined) localImages.set(name, { kind: "build", build, isOptional });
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
  const policy = field.oneOf(["always", "daily", "weekly", "missing", "if_not_present", "never", "build"]);
  return policy === "if_not_present" ? "missing" : policy === "daily" || policy === "weekly" ? "always" : policy;
}
