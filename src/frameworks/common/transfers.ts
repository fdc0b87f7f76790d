/** The part that the services and cron frameworks share when an admin gives definitions to another owner. */
import { newNameError } from "../../core/model/ids.ts";
import { type ApiRequest, type LaunchRequest, MesarchError, type Owner, type User } from "../../sdk/index.ts";

const MAX_PRINCIPAL_LENGTH = 255;

/** Returns the request's new owner. Rejects unless the caller is an admin. */
export async function newOwnerIn({ user, query }: ApiRequest): Promise<string> {
  if ((await user.may("change", [{ owner: { principal: "" } }]))[0] !== true)
    throw new MesarchError("refused", "only an admin may transfer a project");
  if (user.principal === "") throw new MesarchError("invalid", "a cluster without authentication has no owners");
  const to = query.get("to") ?? "";
  const hasValidLength = to !== "" && to.length <= MAX_PRINCIPAL_LENGTH;
  const error = hasValidLength ? newNameError("the new owner", to) : `the new owner must have 1 to ${MAX_PRINCIPAL_LENGTH} characters`;
  if (error !== undefined) throw new MesarchError("invalid", error);
  return to;
}

export async function authorizeTransfer(user: User, name: string, launch: LaunchRequest): Promise<Owner> {
  try {
    return await user.authorizeLaunch(launch);
  } catch (cause) {
    if (!(cause instanceof MesarchError) || cause.code !== "refused") throw cause;
    const remedy = "Change the definition first. Or let a member of the new owner, whose credential permits it, apply any service once.";
    throw new MesarchError("refused", `${name} cannot be transferred: ${cause.message}`, { remedy, cause });
  }
}
