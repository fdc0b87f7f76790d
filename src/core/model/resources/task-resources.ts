import type { Resource, TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Checked } from "../checked.ts";
import { Resources } from "./resources.ts";

/** Messages are values; the codec and the tables read them, and many tasks share one list. */
const known = new WeakMap<readonly Resource[], Checked<Resources>>();
/** The result of the latest check. */
let checked: { readonly asked: readonly Resource[]; readonly resources: Checked<Resources> } | undefined;

/** Like `taskResources`, but cached only until the next check. A weak map's values survive minor collections, even if their keys do not. */
export function checkTaskResources({ resources: asked }: TaskInfo): Checked<Resources> {
  checked = { asked, resources: Resources.fromMesos(asked) };
  return checked.resources;
}

/** What a task takes from its agent while it lives. */
export function taskResources({ resources: asked }: TaskInfo): Checked<Resources> {
  let resources = checked?.asked === asked ? checked.resources : known.get(asked);
  if (resources === undefined) {
    resources = Resources.fromMesos(asked);
    known.set(asked, resources);
  }
  return resources;
}
