/** Reads the image of a service. */
import { parseReference } from "../../core/model/image-reference.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Draft } from "./draft.ts";

const PUSH_IT = "Build the image, push it to a registry that the agents can reach, and name it in image.";

export function readImage({ keys, project: { report } }: Draft): { image: string | undefined; forcePullImage: true | undefined } {
  const build = keys.get("build");
  if (keys.get("image") === undefined) report.refuse(build ?? keys.self, build ? "the cluster does not build images" : "has no image", PUSH_IT);
  else keys.withoutEffect("build", "The agents pull the image, so push it first: docker compose build --push");
  return { image: keys.read("image", readImageName), forcePullImage: keys.read("pull_policy", readPullPolicy) };
}

function readImageName(field: Field): string {
  const name = field.string();
  try {
    parseReference(name);
    return name;
  } catch (error) {
    return field.refuse(toMesarchError(error).message, "Correct the name, and check that its variables are set.");
  }
}

function readPullPolicy(field: Field): true | undefined {
  const policy = field.string().startsWith("every_")
    ? "always"
    : field.oneOf(["always", "daily", "weekly", "missing", "if_not_present", "never", "build"]);
  if (policy === "never" || policy === "build") field.refuse("the agents must pull the image", `Remove the key. ${PUSH_IT}`);
  return policy === "missing" || policy === "if_not_present" ? undefined : true;
}
