/** The groups that have a share of an agent's images and transfers. */

/** Deeper groups have no shares of their own. */
const MAX_GROUP_DEPTH = 3;

/** Returns the outermost groups that contain a project, such as `/ads` and `/ads/shop`. A deploy token may be limited to any of them. */
export function groupsOf({ project = "" }: { readonly project?: string | undefined }): string[] {
  const names = project.split("/").slice(1, 1 + MAX_GROUP_DEPTH);
  return names.map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
}
