/** Who may subscribe, as whom: everything a SUBSCRIBE is checked against (1.4, 10.1; Mesos 4.2). */
import { NO_EPOCH } from "../../../util/base/epoch.ts";
import { frameworkId as makeFrameworkId, issuedWithin, newNameError, parseIssuedId } from "../../model/ids.ts";
import { limits } from "../../model/bounds/limits.ts";
import { rolesOf } from "../../model/framework-info.ts";
import { type FrameworkConstraints, readOfferConstraints } from "../../model/offers/offer-constraints.ts";
import type { FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { FrameworkInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Input } from "../step/input.ts";
import { mayWriteFramework, whyNoRoom } from "../state/newcomers.ts";
import { reservedNameDenial } from "../../authorization/delegation.ts";
import { withoutForbiddenDrillLabel } from "../../authorization/drill-label.ts";
import { asFramework, denial, rootDenial } from "../../authorization/policy.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import { chosenUser, userChangeError } from "./framework-user.ts";
import type { Tx } from "../step/tx.ts";
import { frameworkError, newRolesError, offerFiltersError, subscribeCallError, suppressedRolesError } from "../../validation/framework.ts";

export type Admission =
  /** `record` is the table's own when nothing has to be written. */
  | { readonly kind: "admitted"; readonly frameworkId: string; readonly record: FrameworkRecord; readonly constraints: FrameworkConstraints }
  /** Ends in an ERROR event: the framework should not come back like this. */
  | { readonly kind: "refused"; readonly message: string }
  /** Not now. */
  | { readonly kind: "unavailable" };

const REMOVED = "Framework has been removed";

export function admit(state: MasterState, tx: Tx, input: Extract<Input, { kind: "subscribe" }>): Admission {
  const { call, caller } = input;
  const { principal } = caller;
  const malformed = subscribeCallError(call, principal);
  if (malformed !== undefined) return refused(malformed);
  const subscribe = call.subscribe!;
  const sent = withoutForbiddenDrillLabel(state.policy, caller, subscribe.frameworkInfo!);
  const invalid = frameworkError(sent) ?? offerFiltersError(sent) ?? suppressedRolesError(sent, subscribe.suppressedRoles);
  if (invalid !== undefined) return refused(invalid);

  const given = sent.id?.value ?? "";
  const known = given === "" ? undefined : state.tables.frameworks.get(given);
  if (known === undefined ? wasRemoved(state, given) : known.standing?.$case === "removedAt") return refused(REMOVED);
  const info = { ...sent, user: chosenUser(state.policy, caller, subscribe, known) };
  const owner = principal === "" ? (info.principal ?? "") : principal;
  // One without a principal is from a time when nobody was asked, and whoever may act in its roles takes it over.
  if (known !== undefined && known.principal !== owner && (known.principal !== "" || caller.kind === undefined)) {
    return refused("Changing framework's principal is not allowed");
  }
  const { policy } = state;
  const taken = known === undefined || known.principal === owner ? [] : rolesOf(known.info);
  const about = { owner, user: info.user, roles: [...new Set([...rolesOf(info), ...taken])] };
  const denied = denial(policy, asFramework(caller, owner), "registerFramework", about) ?? (info.user ? rootDenial(policy, info.user) : undefined);
  if (denied !== undefined) return refused(`Not authorized: ${denied}`);
  const reserved = reservedNameDenial(policy, principal, info.name ?? "");
  if (reserved !== undefined) return refused(`Not authorized: ${reserved}`);
  // It would take the subscription from the active instance without fencing it (18.7).
  if (input.instance === undefined && state.tables.stores.idByFramework(given) !== undefined) {
    return refused("This framework has a store: subscribe as one of its instances, or delete the store first");
  }
  const changed = userChangeError(state, subscribe, known);
  if (changed !== undefined) return refused(changed);
  const unseen = (known === undefined ? newNameError("Framework ID", given) : undefined) ?? newRolesError(known?.info, info);
  if (unseen !== undefined) return refused(unseen);
  const constraints = readOfferConstraints(subscribe.offerConstraints, rolesOf(info));
  if (!constraints.ok) return refused(constraints.error);
  if (known === undefined && state.readOnly !== "") return { kind: "unavailable" };

  const owned = owner === "" ? info : { ...info, principal: owner };
  const record = subscribedRecord(state, tx.now, known, owned, subscribe.suppressedRoles);
  const bytes = tx.sizeOf({ table: "frameworks", id: given, record });
  if (bytes > limits.infoBytes) return refused(`FrameworkInfo is larger than ${limits.infoBytes} bytes`);
  const crowd = known === undefined ? whyNoRoom(state, owner) : undefined;
  if (crowd !== undefined) {
    tx.send({ kind: "alarm", cause: "newcomers", message: crowd });
    return { kind: "unavailable" };
  }
  if (known === undefined && !mayWriteFramework(state, owner, bytes, tx.now)) return { kind: "unavailable" };
  const frameworkId = given === "" ? newId(state) : given;
  const named: FrameworkRecord = { ...record, principal: owner, info: { ...record.info!, id: { value: frameworkId } } };
  const isNews = known === undefined || !sameContent(known, named);
  return { kind: "admitted", frameworkId, record: isNews ? named : known, constraints: constraints.value };
}

/** An id of our own form without a row was removed, for ever (1.4). */
export function wasRemoved(state: MasterState, id: string): boolean {
  const issued = parseIssuedId(id);
  if (issued?.kind !== "framework") return false;
  return issuedWithin(issued, state.epoch, state.tables.meta?.lastEpochBefore ?? NO_EPOCH);
}

function newId(state: MasterState): string {
  return makeFrameworkId({ epoch: state.epoch, nonce: state.idNonce }, state.counters.framework++);
}

/** `user` and `checkpoint` silently keep what they were (Mesos 4.3). */
function subscribedRecord(
  state: MasterState,
  now: number,
  known: FrameworkRecord | undefined,
  info: FrameworkInfo,
  suppressedRoles: readonly string[],
): FrameworkRecord {
  const kept = known?.info === undefined ? info : { ...info, user: known.info.user, checkpoint: known.info.checkpoint };
  return {
    ...(known ?? { principal: "", registeredMs: Math.floor(wallClock(state, now)) }),
    info: kept,
    suppressedRoles: [...new Set(suppressedRoles)],
    standing: { $case: "subscribed", value: { ...state.epoch } },
    lostByMaster: false,
  };
}

function refused(message: string): Admission {
  return { kind: "refused", message };
}
