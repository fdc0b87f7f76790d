/** The command that changes quota: UPDATE_QUOTA, and the older SET_QUOTA and REMOVE_QUOTA. */
import { printable } from "../../../../util/base/printable.ts";
import type { UpdateQuota } from "../../../../wire/gen/mesarch/v1/quota.ts";
import { Call_Type as CallType } from "../../../../wire/gen/mesos/v1/master/master.ts";
import type { Value_Scalar } from "../../../../wire/gen/mesos/v1/mesos.ts";
import type { QuotaRequest } from "../../../../wire/gen/mesos/v1/quota/quota.ts";
import { limits } from "../../../model/bounds/limits.ts";
import { MAX_QUOTA_NAMES, MAX_QUOTA_ROLES, quotaRoleError } from "../../../model/offers/quota.ts";
import { entriesFromMesos } from "../../../model/resources/mesos-resources.ts";
import { UNRESERVED } from "../../../model/resources/resource-traits.ts";
import { unitsOf } from "../../../model/resources/scalars.ts";
import { QUOTA_ROW, quotaRecordOf } from "../../../registry/tables/quota.ts";
import { type CommandEntry, done, refuse, type Rejection } from "../command.ts";
import { changedRoles, consumptionError, overcommitError, quotasAfter, storeQuotas } from "../quota.ts";

export interface QuotaChange extends UpdateQuota {
  /** The older calls require that the role has no quota yet, or that it has one. */
  readonly olderCall?: "set" | "remove";
}

const REPLACE_BOTH = { keepGuarantees: false, keepLimits: false };

export const updateQuota: CommandEntry<"updateQuota", QuotaChange> = {
  fromGrpc: ({ quotas, force, keepGuarantees, keepLimits }) => bounded({ quotas, force, keepGuarantees, keepLimits }),
  fromMesos: {
    [CallType.UPDATE_QUOTA]: ({ updateQuota: call }) => {
      const quotas = (call?.quotaConfigs ?? [])
        .slice(0, MAX_QUOTA_ROLES + 1)
        .map((config) => ({ role: config.role ?? "", guarantees: unitsIn(config.guarantees), limits: unitsIn(config.limits) }));
      return bounded({ quotas, force: call?.force === true, ...REPLACE_BOTH });
    },
    [CallType.SET_QUOTA]: ({ setQuota: call }) => fromQuotaRequest(call?.quotaRequest ?? { guarantee: [] }),
    [CallType.REMOVE_QUOTA]: ({ removeQuota: call }) =>
      bounded({ quotas: [{ role: call?.role ?? "", guarantees: {}, limits: {} }], force: true, ...REPLACE_BOTH, olderCall: "remove" }),
  },
  permissions: ({ quotas }) => [["updateQuota", { roles: quotas.map(({ role }) => role) }]],
  run(state, tx, change) {
    const { tables } = state;
    const before = tables.quota.byRole;
    const { olderCall, force } = change;
    const first = change.quotas[0]?.role ?? "";
    if (olderCall === "set" && before.has(first))
      return refuse("invalid", `role '${first}' already has a quota; remove it first, or use UPDATE_QUOTA`);
    if (olderCall === "remove" && !before.has(first)) return refuse("invalid", `role '${first}' has no quota`);
    const after = quotasAfter(before, change);
    if (!after.ok) return refuse("invalid", after.error);
    const changed = changedRoles(before, after.value);
    if (changed.length === 0) return done("the quota is unchanged");

    const overcommit = force ? undefined : overcommitError(tables, after.value);
    if (overcommit !== undefined) return refuse(olderCall === "set" ? "conflict" : "invalid", overcommit);
    const exceeded = force || olderCall === "set" ? undefined : consumptionError(tables, after.value);
    if (exceeded !== undefined) return refuse("invalid", exceeded);
    const record = quotaRecordOf(after.value);
    if (tx.sizeOf({ table: "quota", id: QUOTA_ROW, record }) > limits.infoBytes)
      return refuse("invalid", `all quotas together are larger than ${limits.infoBytes} bytes`);

    storeQuotas(state, tx, record, changed);
    const [only] = changed;
    if (only === undefined || changed.length > 1) return done(`the quotas of ${changed.length} roles are updated`);
    return done(`the quota of role ${only} is ${after.value.has(only) ? "updated" : "removed"}`);
  },
};

/** Rejects what is too large to be authorized in one step, and roles that cannot have a quota. */
function bounded(change: QuotaChange): QuotaChange | Rejection {
  if (change.quotas.length > MAX_QUOTA_ROLES) return refuse("invalid", `at most ${MAX_QUOTA_ROLES} roles can have a quota`);
  for (const { role, guarantees, limits: most } of change.quotas) {
    const error = quotaRoleError(role);
    if (error !== undefined) return refuse("invalid", `invalid 'role': ${error}`);
    if ([guarantees, most].some((units) => Object.keys(units).length > MAX_QUOTA_NAMES))
      return refuse("invalid", `'guarantees' and 'limits' can name at most ${MAX_QUOTA_NAMES} resources`);
  }
  return change;
}

/** As in Mesos, the guarantee of SET_QUOTA is also the limit. */
function fromQuotaRequest({ role = "", guarantee, force = false }: QuotaRequest): QuotaChange | Rejection {
  const entries = entriesFromMesos(guarantee);
  if (!entries.ok) return refuse("invalid", `invalid 'guarantee': ${entries.error}`);
  if (entries.value.length === 0) return refuse("invalid", "'guarantee' must not be empty");
  const amounts = new Map<string, number>();
  for (const entry of entries.value) {
    const what = `'guarantee': resource '${printable(entry.name)}'`;
    if (entry.kind !== "scalar") return refuse("invalid", `${what} is not a scalar`);
    if (entry.role !== UNRESERVED || entry.traits !== undefined)
      return refuse("invalid", `${what} must not be reserved or revocable, or have 'disk' set`);
    if (amounts.has(entry.name)) return refuse("invalid", `${what} is listed twice`);
    amounts.set(entry.name, unitsOf(entry.value));
  }
  const units = Object.fromEntries(amounts);
  return bounded({ quotas: [{ role, guarantees: units, limits: units }], force, ...REPLACE_BOTH, olderCall: "set" });
}

function unitsIn(scalars: Readonly<Record<string, Value_Scalar>>): Record<string, number> {
  return Object.fromEntries(
    Object.keys(scalars)
      .slice(0, MAX_QUOTA_NAMES + 1)
      .map((name) => [name, scalars[name]?.value ?? NaN]),
  );
}
