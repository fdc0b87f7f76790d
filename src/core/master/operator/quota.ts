/** Validates and stores changes of quota (16.1), and rescinds the offers that they no longer allow (16.5). */
import type { QuotaRecord, UpdateQuota } from "../../../wire/gen/mesarch/v1/quota.ts";
import { type Checked, accept, refuse } from "../../model/checked.ts";
import { type Quota, type Quotas, amountText, quotaNameError, quotasError, totalGuarantees } from "../../model/offers/quota.ts";
import { thousandthsOf } from "../../model/resources/scalars.ts";
import type { Quantities } from "../../model/offers/role-consumption.ts";
import type { Tables } from "../../registry/tables.ts";
import { QUOTA_ROW, roleQuotaOf } from "../../registry/tables/quota.ts";
import * as allocation from "../offers/allocation.ts";
import * as offers from "../offers/offers.ts";
import * as notices from "../outbound/operator-events.ts";
import { inSteps } from "../state/in-steps.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

const NO_QUOTA: Quota = { guarantees: new Map(), limits: new Map() };
const FORCE = "use 'force' to set it anyway";

/** Returns all quotas after the update. The roles are valid. */
export function quotasAfter(before: Quotas, { quotas, keepGuarantees, keepLimits }: UpdateQuota): Checked<Quotas> {
  const after = new Map(before);
  const seen = new Set<string>();
  for (const { role, ...given } of quotas) {
    if (seen.has(role)) return refuse(`'role' '${role}' is listed twice`);
    seen.add(role);
    const present = before.get(role) ?? NO_QUOTA;
    const guarantees = keepGuarantees ? accept(present.guarantees) : readQuantities(given.guarantees);
    if (!guarantees.ok) return refuse(`invalid 'guarantees' of role '${role}': ${guarantees.error}`);
    const limits = keepLimits ? accept(present.limits) : readQuantities(given.limits);
    if (!limits.ok) return refuse(`invalid 'limits' of role '${role}': ${limits.error}`);
    // A guarantee of 0 is no guarantee, whereas a limit of 0 forbids the resource.
    const quota = { guarantees: new Map([...guarantees.value].filter(([, amount]) => amount > 0)), limits: limits.value };
    if (isSame(quota, NO_QUOTA)) after.delete(role);
    else after.set(role, quota);
  }
  const error = quotasError(after);
  return error === undefined ? accept(after) : refuse(error);
}

export function changedRoles(before: Quotas, after: Quotas): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter((role) => !isSame(before.get(role) ?? NO_QUOTA, after.get(role) ?? NO_QUOTA));
}

/** The capacity is that of the registry, so the result is the same right after a failover. Lowering guarantees is always allowed. */
export function overcommitError({ quota, agents }: Tables, after: Quotas): string | undefined {
  const before = totalGuarantees(quota.byRole);
  for (const [name, sum] of totalGuarantees(after)) {
    const capacity = agents.capacity.get(name) ?? 0;
    if (sum > capacity && sum > (before.get(name) ?? 0))
      return `the 'guarantees' of all roles would add up to ${amountText(name, sum)}, but the cluster has ${amountText(name, capacity)}; ${FORCE}`;
  }
  return undefined;
}

/** Only a limit that is new or lowered is compared with the consumption. */
export function consumptionError({ quota, consumption }: Tables, after: Quotas): string | undefined {
  for (const [role, { limits }] of after) {
    for (const [name, limit] of limits) {
      const consumed = consumption.of(role).get(name) ?? 0;
      const isLowered = limit < (quota.byRole.get(role)?.limits.get(name) ?? Infinity);
      if (isLowered && limit < consumed)
        return `role '${role}' consumes ${amountText(name, consumed)}, above ${amountText(name, limit)} in 'limits'; ${FORCE}`;
    }
  }
  return undefined;
}

export function storeQuotas(state: MasterState, tx: Tx, record: QuotaRecord | undefined, changed: readonly string[]): void {
  tx.put({ table: "quota", id: QUOTA_ROW, record });
  allocation.quotaChanged(state, tx.now);
  offers.rescindAboveQuota(state, tx);
  inSteps(state, tx, changed, (next, role) => notices.quota(state, next, roleQuotaOf(role, state.tables.quota.byRole.get(role))));
}

function readQuantities(units: Readonly<Record<string, number>>): Checked<Quantities> {
  const quantities = new Map<string, number>();
  for (const [name, value] of Object.entries(units)) {
    const error = quotaNameError(name);
    if (error !== undefined) return refuse(error);
    const amount = thousandthsOf(value);
    if (!amount.ok) return refuse(`${name}: ${amount.error}`);
    quantities.set(name, amount.value);
  }
  return accept(quantities);
}

function isSame(a: Quota, b: Quota): boolean {
  const same = (left: Quantities, right: Quantities): boolean =>
    left.size === right.size && left.entries().every(([name, amount]) => right.get(name) === amount);
  return same(a.guarantees, b.guarantees) && same(a.limits, b.limits);
}
