/** UPDATE_FRAMEWORK: new info for a subscribed framework, all of it or nothing; 200 when it is durable. */
import { limits } from "../../model/bounds/limits.ts";
import type { Change } from "../../registry/change.ts";
import type { Call_UpdateFramework } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { capabilitiesOf, rolesOf } from "../../model/framework-info.ts";
import { readOfferConstraints } from "../../model/offers/offer-constraints.ts";
import * as allocation from "../offers/allocation.ts";
import * as mesosEvents from "../outbound/mesos-events.ts";
import * as notices from "../outbound/operator-events.ts";
import * as offers from "../offers/offers.ts";
import { reservedNameDenial } from "../../authorization/delegation.ts";
import { withoutForbiddenDrillLabel } from "../../authorization/drill-label.ts";
import { denial } from "../../authorization/policy.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { Subscription, MasterState } from "../state/state.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";
import { frameworkError, immutableFieldError, newRolesError, offerFiltersError, suppressedRolesError } from "../../validation/framework.ts";

export function updateFramework(state: MasterState, tx: Tx, subscription: Subscription, call: Call_UpdateFramework): Answer {
  const { frameworkId } = subscription;
  const before = state.tables.frameworks.get(frameworkId)!;
  const info = withoutForbiddenDrillLabel(state.policy, subscription.caller, call.frameworkInfo!);
  const invalid = frameworkError(info) ?? offerFiltersError(info) ?? newRolesError(before.info, info);
  if (invalid !== undefined) return refused(`Supplied FrameworkInfo is not valid: ${invalid}`);
  const immutable = immutableFieldError(before.info, info);
  if (immutable !== undefined) return refused(`FrameworkInfo update is not valid: ${immutable}`);
  if (info.name !== before.info?.name && state.tables.stores.idByFramework(frameworkId) !== undefined) {
    return refused("FrameworkInfo update is not valid: the name of a framework with a store cannot change");
  }
  const suppressed = suppressedRolesError(info, call.suppressedRoles);
  if (suppressed !== undefined) return refused(`'UpdateFramework' call is not valid: ${suppressed}`);
  const denied =
    denial(state.policy, subscription.caller, "registerFramework", {
      owner: before.principal,
      user: info.user,
      roles: rolesOf(info),
    }) ?? reservedNameDenial(state.policy, subscription.caller.principal, info.name ?? "");
  if (denied !== undefined) return { code: 403, message: `Not authorized: ${denied}` };
  const read = readOfferConstraints(call.offerConstraints, rolesOf(info));
  if (!read.ok) return refused(`'UpdateFramework' call is not valid: ${read.error}`);

  const principal = before.info?.principal;
  const record = {
    ...before,
    info: { ...info, ...(principal === undefined ? {} : { principal }) },
    suppressedRoles: [...new Set(call.suppressedRoles)],
  };
  const change: Change = { table: "frameworks", id: frameworkId, record };
  if (tx.sizeOf(change) > limits.infoBytes) return refused(`FrameworkInfo is larger than ${limits.infoBytes} bytes`);

  // Agents were judged by these already.
  const constraints = sameContent(call.offerConstraints, subscription.constraints.given) ? subscription.constraints : read.value;
  const changed: Subscription = { ...subscription, capabilities: capabilitiesOf(info), constraints };
  state.subscriptions.put(changed);
  if (!sameContent(before, record)) {
    tx.put(change);
    offers.rescindRoles(state, tx, changed, rolesOf(info));
    notices.framework(state, tx, frameworkId);
    if (!sameContent(before.info, record.info)) mesosEvents.frameworkUpdated(state, tx, frameworkId);
  }
  allocation.frameworkHere(state, changed, record, tx.now);
  return { code: 200, message: "" };
}

function refused(message: string): Answer {
  return { code: 400, message };
}
