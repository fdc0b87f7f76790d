/** Mesos' metrics of individual frameworks and roles. A caller gets only those of the frameworks and roles that it may see. */
import type { MasterState } from "../../core/master/state/state.ts";
import { FrameworkTraffic } from "../../core/master/state/traffic.ts";
import { viewFilterFor } from "../../core/views/view-filter.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import { rolesOf } from "../../core/model/framework-info.ts";
import { Offer_Operation_Type as OperationType, TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { Call_Type as CallType, Event_Type as EventType } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";

type Metrics = Iterable<readonly [name: string, value: number]>;

/** A snapshot is built in one turn of the event loop (13.8), so these bound it to a few thousand metrics. */
const MAX_FRAMEWORKS = 100;
const MAX_ROLES = 500;
const MAX_QUOTA_ROLES = 200;
const MAX_ROLES_PER_FRAMEWORK = 16;
const MAX_NAME_LENGTH = 128;

export function* frameworkMetrics(state: Readonly<MasterState>, caller: Caller): Metrics {
  const filter = viewFilterFor(state.tables, state.policy, caller);
  for (const id of state.tables.frameworks.present.keys().take(MAX_FRAMEWORKS)) {
    if (filter.framework(id)) yield* metricsOf(state, id);
  }
  for (const { role, share } of state.allocator.roleShares().slice(0, MAX_ROLES)) {
    if (filter.role(role)) yield [`allocator/mesos/roles/${role}/shares/dominant`, share];
  }
  for (const [role, { guarantees, limits }] of state.tables.quota.byRole.entries().take(MAX_QUOTA_ROLES)) {
    if (!filter.quota(role)) continue;
    const consumed = state.tables.consumption.of(role);
    const prefix = `allocator/mesos/quota/roles/${role}/resources`;
    for (const [name, amount] of guarantees) yield [`${prefix}/${name}/guarantee`, amount / 1000];
    for (const [name, amount] of limits) yield [`${prefix}/${name}/limit`, amount / 1000];
    for (const name of new Set([...guarantees.keys(), ...limits.keys()])) yield [`${prefix}/${name}/consumed`, (consumed.get(name) ?? 0) / 1000];
  }
}

function* metricsOf({ tables, subscriptions, tallies }: Readonly<MasterState>, id: string): Metrics {
  const { info, suppressedRoles } = tables.frameworks.get(id)!;
  const prefix = `master/frameworks/${encodeURIComponent((info?.name ?? "").slice(0, MAX_NAME_LENGTH).toWellFormed())}/${id}`;
  const traffic = tallies.frameworks.get(id) ?? new FrameworkTraffic();
  yield [`${prefix}/subscribed`, subscriptions.byFramework.has(id) ? 1 : 0];
  for (const [name, type] of [
    ["calls", CallType],
    ["events", EventType],
    ["operations", OperationType],
  ] as const) {
    yield [`${prefix}/${name}`, traffic[name].values().reduce((sum, each) => sum + each, 0)];
    yield* byEnumName(`${prefix}/${name}`, type, traffic[name]);
  }
  for (const [name, value] of Object.entries(traffic.offers)) yield [`${prefix}/offers/${name}`, value];
  yield* byEnumName(`${prefix}/tasks/active`, TaskState, tables.frameworkIndex(id).activeStates);
  yield* byEnumName(`${prefix}/tasks/terminal`, TaskState, traffic.terminalTasks);
  for (const role of rolesOf(info).slice(0, MAX_ROLES_PER_FRAMEWORK))
    yield [`${prefix}/roles/${role}/suppressed`, suppressedRoles.includes(role) ? 1 : 0];
}

/** Counts of 0 are omitted. */
function* byEnumName(prefix: string, type: Readonly<Record<string, number>>, counts: ReadonlyMap<number, number>): Metrics {
  for (const [name, number] of Object.entries(type)) {
    const value = counts.get(number);
    if (value !== undefined) yield [`${prefix}/${name.toLowerCase()}`, value];
  }
}
