/** The manual's table of permissions. Actions that the same callers may take share a row. */
import { type Rule, rules, type Scope } from "../../src/core/authorization/rules.ts";
import { type Kind, KINDS } from "../../src/core/model/access/caller.ts";

const SCOPES: Readonly<Record<Scope, string>> = {
  any: "yes",
  own: "own",
  roles: "listed roles",
  ownInRoles: "own, in listed roles",
  allRoles: "with the role `%`",
  users: "listed users",
};

/** The other kinds may do so little that they share the last column. */
const KINDS_WITH_COLUMN: readonly Kind[] = ["framework", "viewer", "operator", "admin"];

export const permissionHeader: readonly string[] = ["to", ...KINDS_WITH_COLUMN, "other kinds"];

export function permissionRows(): string[][] {
  const groups = Map.groupBy(Object.values<Rule>(rules), (rule) => cellsOf(rule).join("|"));
  return Array.from(groups.values(), (group) => [group.map(actionOf).join("<br>"), ...cellsOf(group[0]!)]);
}

function actionOf({ what, acl }: Rule): string {
  return acl === undefined ? what : `${what} (\`${acl}\`)`;
}

function cellsOf({ may }: Rule): string[] {
  const scopeOf = (kind: Kind): string => (may[kind] === undefined ? "-" : SCOPES[may[kind]]);
  const others = KINDS.filter((kind) => !KINDS_WITH_COLUMN.includes(kind) && may[kind] !== undefined);
  return [...KINDS_WITH_COLUMN.map(scopeOf), others.map((kind) => `${kind}: ${scopeOf(kind)}`).join("; ") || "-"];
}
