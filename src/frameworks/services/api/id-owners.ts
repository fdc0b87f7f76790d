/** Ids are shared by all tenants. This finds the owners whose permission it takes to define them. */
import type { Owner } from "../../../sdk/index.ts";
import { mapInSteps, runToEnd, type Steps } from "../../common/steps.ts";
import { ancestorsOf, ROOT } from "../definitions/ids.ts";
import { taskName } from "../launch/task-info.ts";
import type { Queries } from "../machine/views/queries.ts";

type Defined = Record<"apps" | "groups", readonly { readonly id: string }[]>;

export function ownersAffectedBy(queries: Queries, defined: Defined): Owner[] {
  return runToEnd(affectedOwnersInSteps(queries, defined));
}

/**
 * An existing service or group has only its own owner. A new one is subject to the nearest group around its id and around its DNS name,
 * and a new group to everything that it would enclose.
 */
export function* affectedOwnersInSteps(queries: Queries, { apps, groups }: Defined): Steps<Owner[]> {
  const ownerOf = (id: string): Owner | undefined => (id === ROOT ? undefined : (queries.definition(id)?.owner ?? queries.groupOwner(id)));
  const nearest = (id: string): Owner[] => [id, ...ancestorsOf(id)].flatMap((each) => ownerOf(each) ?? []).slice(0, 1);
  const enclosed = new Set(groups.map(({ id }) => id).filter((id) => id !== ROOT && ownerOf(id) === undefined));
  // A set also iterates over the members that are added meanwhile.
  for (const id of enclosed) {
    const { services = [], groups: inner = [] } = queries.group(id) ?? {};
    for (const child of [...services, ...inner]) enclosed.add(child);
    yield;
  }
  const around = yield* mapInSteps([...apps, ...groups], ({ id }) => (ownerOf(id) === undefined ? [id, withoutDots(id)] : [id]).flatMap(nearest));
  return [...around.flat(), ...[...enclosed].flatMap((id) => ownerOf(id) ?? [])];
}

/** `/db.shop` has the DNS name of `/shop/db`. */
function withoutDots(id: string): string {
  return `/${taskName(id).split(".").reverse().join("/")}`;
}
