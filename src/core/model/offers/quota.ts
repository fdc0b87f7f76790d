/** Quota: the amounts that a role and its descendants are guaranteed, and may consume at most (16.1). */
import { printable } from "../../../util/base/printable.ts";
import { newNameError } from "../ids.ts";
import { nameError } from "../resources/resource-entries.ts";
import { UNRESERVED } from "../resources/resource-traits.ts";
import { scalarText } from "../resources/scalars.ts";
import { type Quantities, parentOf } from "./role-consumption.ts";
import { roleError } from "./roles.ts";

/** Thousandths by resource name. A name that is absent has no guarantee, or no limit. */
export interface Quota {
  readonly guarantees: Quantities;
  readonly limits: Quantities;
}

/** By role. */
export type Quotas = ReadonlyMap<string, Quota>;

/** All quotas are one row, and the allocator reads them in one step. */
export const MAX_QUOTA_ROLES = 1000;
export const MAX_QUOTA_NAMES = 16;
const MAX_NAME_LENGTH = 64;

export function quotaRoleError(role: string): string | undefined {
  return role === UNRESERVED ? "the role '*' cannot have a quota" : (roleError(role) ?? newNameError("role", role));
}

export function quotaNameError(name: string): string | undefined {
  if (name.length > MAX_NAME_LENGTH) return `a resource name is longer than ${MAX_NAME_LENGTH} characters`;
  if (name === "ports") return "quota applies to scalar resources, and 'ports' are ranges";
  // The amounts travel in plain objects, which cannot have this key.
  if (name === "__proto__") return `'${name}' cannot have a quota`;
  return newNameError("resource name", name) ?? nameError(name);
}

/** Returns the reason if the quotas contradict each other, or are too many. */
export function quotasError(quotas: Quotas): string | undefined {
  if (quotas.size > MAX_QUOTA_ROLES) return `at most ${MAX_QUOTA_ROLES} roles can have a quota`;
  if (namesIn(quotas).size > MAX_QUOTA_NAMES) return `all quotas together can name at most ${MAX_QUOTA_NAMES} resources`;
  const below = guaranteesBelow(quotas);
  for (const [role, { guarantees, limits }] of quotas) {
    for (const [name, guarantee] of guarantees) {
      const limit = limits.get(name) ?? Infinity;
      if (guarantee > limit)
        return `'guarantees' of role '${role}' has ${amountText(name, guarantee)}, above ${amountText(name, limit)} in its 'limits'`;
    }
    for (const [name, sum] of below.get(role) ?? []) {
      const [field, bound] = guarantees.has(name) ? ["guarantees", guarantees.get(name)] : ["limits", limits.get(name)];
      if (bound !== undefined && sum > bound) {
        return `'guarantees' of the roles below '${role}' add up to ${amountText(name, sum)}, above ${amountText(name, bound)} in its '${field}'`;
      }
    }
  }
  return undefined;
}

/** The amounts that the cluster needs to meet all guarantees. */
export function totalGuarantees(quotas: Quotas): Quantities {
  return guaranteesBelow(quotas).get("") ?? new Map();
}

export function namesIn(quotas: Quotas): ReadonlySet<string> {
  const names = new Set<string>();
  for (const { guarantees, limits } of quotas.values()) for (const name of [...guarantees.keys(), ...limits.keys()]) names.add(name);
  return names;
}

/** The nearest ancestor that has a quota, or the empty string. */
export function quotaParentOf(quotas: Quotas, role: string): string {
  let parent = parentOf(role);
  while (parent !== "" && !quotas.has(parent)) parent = parentOf(parent);
  return parent;
}

export function amountText(name: string, thousandths: number): string {
  return `${printable(name)}:${scalarText(thousandths)}`;
}

/** By role, or "" for the cluster: the sum of its descendants' guarantees. A guarantee includes those below it. */
function guaranteesBelow(quotas: Quotas): ReadonlyMap<string, Quantities> {
  const below = new Map<string, Map<string, number>>();
  for (const [role, { guarantees }] of [...quotas].sort(([a], [b]) => b.length - a.length)) {
    const parent = quotaParentOf(quotas, role);
    const sums = below.get(parent) ?? new Map<string, number>();
    for (const [name, amount] of new Map([...(below.get(role) ?? []), ...guarantees])) sums.set(name, (sums.get(name) ?? 0) + amount);
    below.set(parent, sums);
  }
  return below;
}
