import type { QuotaRecord, RoleQuota } from "../../../wire/gen/mesarch/v1/quota.ts";
import type { Quota, Quotas } from "../../model/offers/quota.ts";
import { THOUSANDTHS, unitsOf } from "../../model/resources/scalars.ts";
import type { Quantities } from "../../model/offers/role-consumption.ts";
import { Rows } from "./rows.ts";

/** The id of the table's only row. */
export const QUOTA_ROW = "all";

export class QuotaTable extends Rows<QuotaRecord> {
  /** Replaced, never changed in place, so that the allocator notices a change by identity. */
  byRole: Quotas = new Map();

  override apply(id: string, record: QuotaRecord | undefined): QuotaRecord | undefined {
    this.byRole = new Map(
      record?.quotas.map(({ role, guarantees, limits }) => [role, { guarantees: quantitiesOf(guarantees), limits: quantitiesOf(limits) }]),
    );
    return super.apply(id, record);
  }
}

/** Returns undefined if no role has a quota. */
export function quotaRecordOf(quotas: Quotas): QuotaRecord | undefined {
  return quotas.size === 0 ? undefined : { quotas: [...quotas.keys()].sort().map((role) => roleQuotaOf(role, quotas.get(role))) };
}

export function roleQuotaOf(role: string, quota: Quota | undefined): RoleQuota {
  return { role, guarantees: unitsByName(quota?.guarantees ?? []), limits: unitsByName(quota?.limits ?? []) };
}

export function unitsByName(quantities: Iterable<readonly [string, number]>): Record<string, number> {
  return Object.fromEntries([...quantities].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, amount]) => [name, unitsOf(amount)]));
}

function quantitiesOf(units: Readonly<Record<string, number>>): Quantities {
  return new Map(Object.entries(units).map(([name, amount]) => [name, Math.round(amount * THOUSANDTHS)]));
}
