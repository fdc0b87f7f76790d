/** The names that Docker Compose gives to the images that it builds. */
import { parseReference } from "../../core/model/images/image-reference.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft, Project } from "./draft.ts";
import type { BuiltImage } from "./local-images.ts";

/** `PROJECT-SERVICE`. Builders reject some names that a service may have, so those are simplified. */
export function defaultImageName({ variables }: Project, service: string): string {
  const name = `${variables.get("COMPOSE_PROJECT_NAME")!}-${service}`.toLowerCase();
  return isTag(name) ? name : (name.match(/[a-z0-9]+/g)?.join("-") ?? "image");
}

/** The name in `image` or the default one, and then the build's `tags`. */
export function imageNamesOf({ name, keys, project }: Draft): string[] {
  const tags = fieldAt(keys.self, "build.tags");
  const given = [keys.get("image"), ...(tags?.node.kind === "list" ? tags.list(Infinity) : [])].map((field) => field?.node);
  const [image = "", ...others] = given.map((node) => (node?.kind === "scalar" ? String(node.value ?? "") : ""));
  return [image === "" ? defaultImageName(project, name) : image, ...others.filter(isTag)];
}

/** Whether a builder can give an image this name. */
export function isTag(name: string): boolean {
  try {
    return parseReference(name).kind === "registry" && !name.includes("@");
  } catch {
    return false;
  }
}

/** `app`, `app:latest` and `docker.io/library/app` are one image. podman also calls it `localhost/app`. */
export function isSameImage(a: string, b: string): boolean {
  const shortest = (name: string): string => name.replace(/^(?:(?:index\.)?docker\.io\/|localhost\/)?(?:library\/)?/, "").replace(/:latest$/, "");
  return shortest(a) === shortest(b);
}

export function findByName(images: readonly BuiltImage[], name: string): BuiltImage | undefined {
  return images.find(({ names = [] }) => names.some((each) => isSameImage(each, name)));
}
