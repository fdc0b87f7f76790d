/** Resolves the user of a restricted container (6.10). The image's account files belong to the framework, so they decide nothing. */
import { MesarchError } from "../../../util/base/errors.ts";
import { splitUser, type UnknownUser } from "../../../core/model/access/run-user.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import { findGroupId, findHostUser, refuseRoot } from "../host/account.ts";
import type { ContainerUser } from "./configuration.ts";
import { findContainerUser, loginInImage } from "./users.ts";

/**
 * `user` is `name` or `name:group`; `layers` are those of the image, if any. Rejects with `invalid` for an unknown user, and with `refused`
 * for an account outside the grant.
 */
export function findRunUser(
  user: string | undefined,
  layers: readonly string[] | undefined,
  grant: RunGrant | undefined,
  ifUnknown?: UnknownUser,
): Promise<ContainerUser> {
  return grant === undefined ? findContainerUser(user, layers, ifUnknown) : findGrantedUser(user ?? "", layers, grant);
}

async function findGrantedUser(user: string, layers: readonly string[] | undefined, grant: RunGrant): Promise<ContainerUser> {
  const { name, group } = splitUser(user);
  const granted = grant.users.map((each) => splitUser(each).name);
  const account = await findHostUser(granted.includes(name) ? name : String((await findContainerUser(name, layers)).uid));
  refuseRoot(user, account.uid);
  if (![name, account.name, String(account.uid)].some((each) => granted.includes(each))) throw notGranted(user, `uid ${account.uid}`, grant);
  const { uid, gid, groups } = account;
  const login = layers === undefined ? { name: account.name, home: account.home } : await loginInImage(account.name, uid, layers);
  if (group === "") return { uid, gid, groups, login };
  const requested = await findGroupId(group);
  if (!groups.includes(requested) && !grant.users.includes(user)) throw notGranted(user, `gid ${requested}`, grant);
  return { uid, gid: requested, groups: [], login };
}

function notGranted(user: string, id: string, { users }: RunGrant): MesarchError {
  return new MesarchError("refused", `user ${JSON.stringify(user)} resolves to ${id}, which this framework may not run tasks as`, {
    remedy: `Set command.user to one of: ${users.join(", ")}.`,
  });
}
