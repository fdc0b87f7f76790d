/** Roles and quotas as the gRPC service and the Mesos API report them. */
import type { QuotaViews, RoleView, RoleViews } from "../../wire/gen/mesarch/v1/quota.ts";
import { type Resource, type Value_Scalar, Value_Type } from "../../wire/gen/mesos/v1/mesos.ts";
import type { QuotaConfig, QuotaInfo } from "../../wire/gen/mesos/v1/quota/quota.ts";
import type { Tables } from "../registry/tables.ts";
import { QUOTA_ROW, unitsByName } from "../registry/tables/quota.ts";
import type { QueryRows, RoleRow } from "./mesos/queries.ts";
import type { ViewFilter } from "./view-filter.ts";
import { configuredPriority } from "../model/offers/priority.ts";

type Units = Readonly<Record<string, number>>;

/** The two lists of GET_QUOTA. */
export interface QuotaLists {
  readonly quotaInfos: QuotaInfo;
  readonly quotaConfigs: QuotaConfig;
}

/** Roles in one response: a few milliseconds of work (13.9). */
const PAGE = 1000;

export function quotaViews(tables: Tables, filter: ViewFilter): QuotaViews {
  const visible = tables.quota.get(QUOTA_ROW)?.quotas.filter(({ role }) => filter.quota(role)) ?? [];
  const quotas = visible.map(({ role, guarantees, limits }) => {
    const consumed = tables.consumption.of(role);
    return {
      role,
      guarantees,
      limits,
      consumed: unitsByName(Object.keys({ ...guarantees, ...limits }).map((name) => [name, consumed.get(name) ?? 0])),
    };
  });
  return { quotas };
}

export function* quotaRows(tables: Tables): QueryRows {
  const quotas = tables.quota.get(QUOTA_ROW)?.quotas ?? [];
  for (const { role, guarantees } of quotas) {
    const guarantee = Object.entries(guarantees).map(([name, value]): Resource => ({
      name,
      type: Value_Type.SCALAR,
      scalar: { value },
      role: "*",
      reservations: [],
    }));
    yield { list: "quotaInfos", value: { role, guarantee } };
  }
  for (const { role, guarantees, limits } of quotas)
    yield { list: "quotaConfigs", value: { role, guarantees: scalarsOf(guarantees), limits: scalarsOf(limits) } };
}

/** Adds the visible roles after `after` to the page. It yields for each row that it examines, so that the caller can end its step. */
export function* fillRolesPage({ meta }: Tables, page: RoleViews, rows: QueryRows, after: string, filter: ViewFilter): Generator<undefined, void> {
  for (const row of rows) {
    yield undefined;
    if (row?.list !== "roles" || row.value.quota.role <= after || !filter.role(row.value.quota.role)) continue;
    if (page.roles.length === PAGE) {
      page.next = page.roles.at(-1)?.role;
      return;
    }
    const priority = configuredPriority(meta, row.value.quota.role);
    page.roles.push({ ...roleView(row.value), ...(priority !== undefined && { priority }) });
  }
}

function roleView({ role: { weight = 1, frameworks }, quota, consumed, allocated, offered, reserved }: RoleRow): RoleView {
  return {
    ...quota,
    weight,
    frameworks: frameworks.length,
    consumed: unitsOf(consumed),
    allocated: unitsOf(allocated),
    offered: unitsOf(offered),
    reserved: unitsOf(reserved),
  };
}

function unitsOf(resources: readonly Resource[]): Units {
  return Object.fromEntries(resources.map(({ name = "", scalar }) => [name, scalar?.value ?? 0]));
}

function scalarsOf(units: Units): Record<string, Value_Scalar> {
  return Object.fromEntries(Object.entries(units).map(([name, value]) => [name, { value }]));
}
