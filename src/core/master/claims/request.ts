/** REQUEST with claims: validates and authorizes them, and replaces the framework's earlier ones (20.2). */
import { printable } from "../../../util/base/printable.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { Claim as ClaimMessage, Claims as ClaimsMessage } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { launcherFor, roleDenial } from "../../authorization/delegation.ts";
import { priorityDenial } from "../../authorization/priority.ts";
import { accept, type Checked, refuse } from "../../model/checked.ts";
import { claimLimits, type Need } from "../../model/offers/claims.ts";
import { rolesOf } from "../../model/framework-info.ts";
import { limits } from "../../model/bounds/limits.ts";
import { measure } from "../../model/bounds/message-size.ts";
import { readOfferConstraints } from "../../model/offers/offer-constraints.ts";
import { priorityError, priorityOfRole, storedPriority } from "../../model/offers/priority.ts";
import { isExact } from "../../model/resources/fits.ts";
import { hasTooManyValues } from "../../model/resources/mesos-resources.ts";
import { Resources } from "../../model/resources/resources.ts";
import { roleError } from "../../model/offers/roles.ts";
import * as declinedClaims from "../offers/declined-claims.ts";
import * as holds from "../offers/holds.ts";
import { wantAgent } from "../outbound/to-agent.ts";
import type { Claim } from "../state/claims.ts";
import type { MasterState, Subscription } from "../state/state.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";
import { foreignReservationDenial } from "../tasks/owned-reservations.ts";
import type { Launcher } from "../../authorization/run-grant.ts";
import { ownerDenial } from "../tasks/task-owners.ts";
import { admitsAgent } from "./placement.ts";

/** The claims of one call may belong to different users, so the valid ones take effect even if the answer rejects another. */
export function replaceClaims(state: MasterState, tx: Tx, subscription: Subscription, message: ClaimsMessage): Answer | undefined {
  const malformed = listError(message);
  if (malformed !== undefined) return { code: 400, message: malformed };
  const { claims, tables, deadlines } = state;
  const { now } = tx;
  const { frameworkId } = subscription;
  const { principal } = tables.frameworks.get(frameworkId)!;
  const before = claims.byFramework.get(frameworkId);
  const { byId, rejection } = readClaims(state, now, subscription, message.claims);
  const spent = new Set([...(before?.spent ?? declinedClaims.inherited(state, now, frameworkId))].filter((id) => byId.has(id)));
  const expiresAt = now + claimLimits.lifetimeMs;
  if (byId.size === 0) claims.byFramework.delete(frameworkId);
  else claims.byFramework.set(frameworkId, { subscription: subscription.id, principal, expiresAt, byId, spent });
  declinedClaims.prune(state, tx, frameworkId);
  claims.ranking = undefined;
  for (const [id, earlier] of before?.byId ?? []) releaseIfUnwanted(state, now, id, earlier);
  for (const claim of new Set(byId.values())) wantAgent(state, tx, claim.message.agentId?.value ?? "");
  deadlines.setEarlier("claims", now);
  return rejection;
}

function listError(message: ClaimsMessage): string | undefined {
  const { bytes, elements } = measure(message);
  if (bytes + elements > claimLimits.size) return `The claims are larger than ${claimLimits.size} bytes; send fewer constraints`;
  const ids = message.claims.flatMap((claim) => claim.ids);
  if (ids.length > claimLimits.tasksPerFramework) return `A framework may have claims for ${claimLimits.tasksPerFramework} tasks at a time`;
  if (message.claims.some((claim) => claim.ids.length === 0)) return "Every claim needs an id";
  if (ids.some((id) => id === "" || id.length > claimLimits.idLength)) return `A claim's id must have 1 to ${claimLimits.idLength} characters`;
  return new Set(ids).size < ids.length ? "The ids of claims must be unique" : undefined;
}

function readClaims(
  state: MasterState,
  now: number,
  subscription: Subscription,
  messages: readonly ClaimMessage[],
): { readonly byId: Map<string, Claim>; readonly rejection: Answer | undefined } {
  const { frameworkId } = subscription;
  const { info, principal } = state.tables.frameworks.get(frameworkId)!;
  const earlier = state.claims.byFramework.get(frameworkId)?.byId;
  const allowance = claimLimits.tasksPerPrincipal - tasksOfOthers(state, principal, frameworkId);
  const byId = new Map<string, Claim>();
  let rejection: Answer | undefined;
  let compiled = 0;
  for (const given of messages) {
    // What exceeds a bound is left out. It gets its turn when the framework repeats its claims.
    const ids = given.ids.slice(0, Math.max(0, allowance - byId.size));
    const role = given.role ?? rolesOf(info)[0] ?? "*";
    const message = { ...given, ids, role, priority: given.priority ?? priorityOfRole(state.tables.meta, role) };
    const known = ids.map((id) => earlier?.get(id)).find((claim) => claim !== undefined && hasSameTerms(claim.message, message));
    if (ids.length === 0 || (known === undefined && given.constraints !== undefined && compiled > limits.constraintsSize)) continue;
    const read = known === undefined ? readClaim(message, frameworkId, principal, now) : accept(renewed(known, message, now));
    if (known === undefined && given.constraints !== undefined) compiled += read.ok ? read.value.constraints!.size : limits.patternSize;
    const problem = read.ok ? claimDenial(state, subscription, read.value) : read.error;
    if (problem !== undefined) rejection ??= { code: read.ok ? 403 : 400, message: `The claim '${printable(ids[0]!)}' was rejected: ${problem}` };
    else if (read.ok) for (const id of ids) byId.set(id, read.value);
  }
  return { byId, rejection };
}

function tasksOfOthers({ claims }: MasterState, principal: string, frameworkId: string): number {
  let tasks = 0;
  for (const [id, other] of claims.byFramework) if (id !== frameworkId && other.principal === principal) tasks += other.byId.size;
  return tasks;
}

function hasSameTerms(a: ClaimMessage, b: ClaimMessage): boolean {
  return sameContent(a, { ...b, ids: a.ids, avoidedHosts: a.avoidedHosts });
}

function renewed(claim: Claim, message: ClaimMessage, now: number): Claim {
  const hasNewTasks = message.ids.some((id) => !claim.message.ids.includes(id));
  return { ...claim, message, searchAt: hasNewTasks && claim.hasFailed !== true && claim.roomOn === undefined ? now : claim.searchAt };
}

function readClaim(message: ClaimMessage & { readonly role: string }, frameworkId: string, principal: string, now: number): Checked<Claim> {
  const { role, constraints: given } = message;
  const error = roleError(role) ?? priorityError(message.priority);
  if (error !== undefined) return refuse(error);
  const need = readNeed(message);
  if (!need.ok) return need;
  const constraints = readOfferConstraints(given && { roleConstraints: { [role]: given } }, [role]);
  if (!constraints.ok) return constraints;
  return accept({
    frameworkId,
    role,
    priority: storedPriority(message.priority),
    owner: message.owner || principal,
    need: need.value,
    constraints: constraints.value.byRole.get(role),
    message,
    since: now,
    servedAt: now,
    searchAt: now,
  });
}

function readNeed({ resources, ports = 0 }: ClaimMessage): Checked<Need> {
  if (ports > claimLimits.ports || hasTooManyValues(resources)) return refuse("it has too many ports, ranges or items");
  const exact = Resources.fromMesos(resources.filter(isExact));
  if (!exact.ok) return exact;
  const general = Resources.fromMesos(resources.filter((resource) => !isExact(resource)));
  if (!general.ok) return general;
  if (exact.value.exclusive().isEmpty && general.value.isEmpty) return refuse("it has no resources");
  return accept({ exact: exact.value, general: general.value, ports });
}

/** A claim needs the permissions for its role, priority and reservations that the launch will need. */
function claimDenial(state: MasterState, { caller }: Subscription, { frameworkId, role, priority, owner, message }: Claim): string | undefined {
  const { policy, tables } = state;
  const frameworkUser = tables.frameworks.get(frameworkId)!.info?.user ?? "";
  const denialFor = (launcher: Launcher): string | undefined =>
    roleDenial(policy, launcher, role) ?? priorityDenial(policy, tables.meta, launcher.caller, role, priority);
  const denied = message.owner
    ? ownerDenial(state, caller, owner, (rights) => denialFor(launcherFor(rights, frameworkUser)))
    : denialFor({ caller, owner, frameworkUser });
  return denied ?? foreignReservationDenial(tables, frameworkId, message.resources, owner);
}

/** A hold with an offer lasts until the answer, so that it is still stored if the leader dies before the launch. */
function releaseIfUnwanted(state: MasterState, now: number, id: string, earlier: Claim): void {
  const hold = state.claims.holdFor(earlier.frameworkId, id);
  if (hold === undefined || hold.offerId !== undefined) return;
  const claim = state.claims.claimOf(hold);
  const isSameTask = claim?.role === hold.role && claim.priority === hold.priority && sameContent(claim.need, earlier.need);
  if (!isSameTask || !admitsAgent(state, now, claim, hold.agentId)) holds.release(state, hold, now);
}
