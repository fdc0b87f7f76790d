/** The supplementary groups that a container requests beside those of its user. */
import type { RunSpec } from "../../../core/interfaces/containers.ts";
import { findGroupId } from "../host/account.ts";
import type { Isolator } from "./configuration.ts";
import { findContainerUser } from "./users.ts";

/** Names resolve in the image, as in Docker; those of a restricted run resolve on the host, as its user does. Rejects with `invalid`. */
export async function findAddedGroups({ container, grant }: RunSpec): Promise<number[]> {
  const layers = grant === undefined ? container?.root?.layers : undefined;
  const ids: number[] = [];
  for (const group of new Set(container?.addedGroups)) {
    ids.push(layers === undefined ? await findGroupId(group) : (await findContainerUser(`0:${group}`, layers)).gid);
  }
  return ids;
}

/** Runs after `restriction`, which removes the groups of a restricted user. */
export const addedGroups: Isolator = ({ process: { user } }, { addedGroupIds = [] }) => {
  if (addedGroupIds.length > 0) user.additionalGids = [...new Set([...(user.additionalGids ?? []), ...addedGroupIds])];
};
