/** Warns of services in the role `*`, which no quota limits, if their owner has a role with a quota. */
import { ancestorsOf } from "../../../core/model/offers/roles.ts";
import type { User } from "../../../sdk/index.ts";
import { roleOf } from "../definitions/app.ts";
import type { ServiceChange } from "../views.ts";
import { type ApiContext, isAdmin } from "./access.ts";

const MAX_NAMED = 5;
/** Bounds the request to the masters. */
const MAX_ROLES = 100;

export async function quotaWarnings(context: ApiContext, user: User, changes: readonly ServiceChange[]): Promise<string[]> {
  const escaping = changes.filter(({ after }) => after !== undefined && roleOf(after) === "*");
  const withQuota = escaping.length === 0 ? [] : ((await context.cluster?.rolesWithQuota()) ?? []);
  if (withQuota.length === 0) return [];
  // The change has been stored, so the advice must not fail its request.
  const [role] = await ownersRoles(user, changes, withQuota).catch(() => []);
  if (role === undefined) return [];
  const ids = escaping.slice(0, MAX_NAMED).map(({ id }) => id);
  const subject = `${ids.join(", ")}${escaping.length > MAX_NAMED ? " and others" : ""} ${ids.length === 1 ? "runs" : "run"}`;
  return [`${subject} in the role *, outside the quota of the role ${role}. Set role: ${role}, in a Compose file under the top-level x-mesarch.`];
}

/** A tenant may view only its own roles. For an admin, only the roles in the same document show whose services these are. */
async function ownersRoles(user: User, changes: readonly ServiceChange[], withQuota: readonly string[]): Promise<string[]> {
  const named = new Set(changes.flatMap(({ after }) => after?.role ?? []).flatMap((role) => [role, ...ancestorsOf(role)]));
  const used = withQuota.filter((role) => named.has(role));
  if (await isAdmin(user)) return used;
  const candidates = [...used, ...withQuota].slice(0, MAX_ROLES);
  const mayView = (await user.mayViewRoles?.(candidates)) ?? [];
  return candidates.filter((_, at) => mayView[at] === true);
}
