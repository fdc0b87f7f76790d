/** Finds the uid of a process before it starts, by the same lookups as its start. Each function returns undefined if that start will fail. */
import type { RunSpec } from "../../../core/interfaces/containers.ts";
import { splitUser } from "../../../core/model/access/run-user.ts";
import { toMesarchError } from "../../../util/base/errors.ts";
import { findHostUser, findRunAccount } from "../../containers/host/account.ts";
import { findRunUser } from "../../containers/oci/granted-user.ts";

/** Until its container is described, this is the user of the run's fetcher. It is also undefined for the agent's own user. */
export function uidOfRun({ user, grant, container }: Pick<RunSpec, "user" | "grant" | "container">): Promise<number | undefined> {
  if (container === undefined) return uidOf(findRunAccount({ user, grant }, true));
  return uidOf(findRunUser(user, container.root?.layers, grant, container.ifUserUnknown));
}

/** In a restricted task, the name is that of an account of the host, whatever the image lists. */
export function uidOfNestedUser(user: string): Promise<number | undefined> {
  return uidOf(findHostUser(splitUser(user).name));
}

/** A lookup that may succeed a moment later rejects, because the process would then count as the host. */
async function uidOf(lookup: Promise<{ readonly uid: number } | undefined>): Promise<number | undefined> {
  try {
    return (await lookup)?.uid;
  } catch (error) {
    if (toMesarchError(error).code === "invalid" || toMesarchError(error).code === "refused") return undefined;
    throw error;
  }
}
