/** Keeps the names of services and groups that a caller may not view out of the messages that it gets. */
import { MesarchError, type OwnedTarget, type User } from "../../../sdk/index.ts";
import { HIDDEN } from "../../../util/base/redaction.ts";
import { ancestorsOf } from "../definitions/ids.ts";
import type { Queries } from "../machine/views/queries.ts";

/** An absolute id, without the punctuation that follows it. */
const ID = /(?<![\w./-])\/[a-z0-9./-]*[a-z0-9]/g;

/**
 * Some errors are about the whole tree of ids, such as a dependency cycle or a DNS name that is taken.
 * @param written the ids in the request. The caller knows them and their groups already.
 */
export async function withoutHiddenNames(queries: Queries, user: User, error: unknown, written: readonly string[]): Promise<unknown> {
  if (!(error instanceof MesarchError)) return error;
  const known = new Set(written.flatMap((id) => [id, ...ancestorsOf(id)]));
  const mentioned = [...new Set(`${error.message} ${error.remedy ?? ""}`.match(ID)).difference(known)];
  const decisions = await Promise.all(mentioned.map((id) => user.may("view", targetsOf(queries, id))));
  const hidden = new Set(mentioned.filter((_, index) => decisions[index]!.length > 0 && !decisions[index]!.includes(true)));
  if (hidden.size === 0) return error;
  const redact = (text: string): string => text.replace(ID, (id) => (hidden.has(id) ? HIDDEN : id));
  return new MesarchError(error.code, redact(error.message), { remedy: error.remedy && redact(error.remedy) });
}

/** The service itself, or the services below a group at any depth. */
export function servicesWithin(queries: Queries, id: string): string[] {
  if (queries.definition(id) !== undefined) return [id];
  const { services = [], groups = [] } = queries.group(id) ?? {};
  return [...services, ...groups.flatMap((group) => servicesWithin(queries, group))];
}

/** An id is visible to a caller that may view one of these. Empty if the id does not exist. */
function targetsOf(queries: Queries, id: string): OwnedTarget[] {
  const services = servicesWithin(queries, id).map((each) => queries.definition(each)!);
  const group = queries.group(id) === undefined ? [] : [{ owner: queries.groupOwner(id) ?? { principal: "" } }];
  return [...group, ...services.map(({ owner, app }) => ({ owner, user: app.user, id: app.id }))];
}
