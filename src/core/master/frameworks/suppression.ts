/** REVIVE and SUPPRESS. Which roles are suppressed is durable, so that a view of the cluster shows it after a failover. */
import * as allocation from "../offers/allocation.ts";
import { rolesOf } from "../../model/framework-info.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { Subscription, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** @param roles none: all the framework is subscribed in. */
export function revive(state: MasterState, tx: Tx, subscription: Subscription, roles: readonly string[]): void {
  const concerned = concernedRoles(state, subscription, roles);
  if (concerned === undefined) return;
  setSuppressed(state, tx, subscription, (suppressed) => suppressed.filter((role) => !concerned.has(role)));
  state.allocator.revive(subscription.frameworkId, concerned);
  allocation.request(state, tx.now);
}

/** @param roles none: all the framework is subscribed in. */
export function suppress(state: MasterState, tx: Tx, subscription: Subscription, roles: readonly string[]): void {
  const concerned = concernedRoles(state, subscription, roles);
  if (concerned === undefined) return;
  setSuppressed(state, tx, subscription, (suppressed) => [...new Set([...suppressed, ...concerned])]);
  state.allocator.suppress(subscription.frameworkId, concerned);
}

/** With any role that is not the framework's, Mesos drops the whole call without a word (Mesos 5). */
function concernedRoles(
  state: MasterState,
  subscription: Subscription,
  roles: readonly string[],
): ReadonlySet<string> | undefined {
  const own = new Set(rolesOf(state.tables.frameworks.get(subscription.frameworkId)?.info));
  if (roles.length === 0) return own;
  return roles.every((role) => own.has(role)) ? new Set(roles) : undefined;
}

function setSuppressed(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  change: (suppressed: readonly string[]) => string[],
): void {
  const record = state.tables.frameworks.get(subscription.frameworkId);
  if (record === undefined) return;
  const suppressedRoles = change(record.suppressedRoles);
  if (sameContent(suppressedRoles, record.suppressedRoles)) return;
  tx.put({ table: "frameworks", id: subscription.frameworkId, record: { ...record, suppressedRoles } });
}
