/** The command that reserves and unreserves resources, and creates, resizes and destroys volumes (15.2). */
import { sameContent } from "../../../../util/base/same-content.ts";
import type { OperationRecord } from "../../../../wire/gen/mesarch/v1/operations.ts";
import { Call_Type as CallType } from "../../../../wire/gen/mesos/v1/master/master.ts";
import { type AgentID, type Offer_Operation, Offer_Operation_Type as OperationType, type Resource } from "../../../../wire/gen/mesos/v1/mesos.ts";
import { denial } from "../../../authorization/policy.ts";
import type { Caller } from "../../../model/access/caller.ts";
import { amountText } from "../../../model/offers/quota.ts";
import { sharesIdentity, volumeName } from "../../../model/resources/reservations.ts";
import { identityText } from "../../../model/resources/resource-entries.ts";
import { Resources } from "../../../model/resources/resources.ts";
import { ancestorsOf } from "../../../model/offers/roles.ts";
import { findKey } from "../../../registry/lookup.ts";
import type { Tables } from "../../../registry/tables.ts";
import { operationView } from "../../../views/operations.ts";
import * as allocation from "../../offers/allocation.ts";
import * as offers from "../../offers/offers.ts";
import { commit, prepare, rescindOffersWithVolumes, usedOn } from "../../operations/commit.ts";
import {
  agentTotal,
  allocationRoles,
  isRelease,
  mapResources,
  type OperationRequest,
  permissionsFor,
  principalError,
  readRequest,
  reservationsMade,
} from "../../operations/request.ts";
import { wantAgent } from "../../outbound/to-agent.ts";
import { confirmedStream, type MasterState } from "../../state/state.ts";
import type { Tx } from "../../step/tx.ts";
import { isAwaited } from "../../tasks/unheard-after-restore.ts";
import { badRequest, type CommandEntry, type Outcome, refuse, type Rejection, unknownId } from "../command.ts";

export interface Args extends OperationRequest {
  /** The gRPC API fills in a principal that is not set. The Mesos API refuses that, as Mesos does. */
  readonly defaultsPrincipal: boolean;
}

export const applyOperation: CommandEntry<"applyOperation", Args> = {
  fromGrpc: ({ agentId, operation = {} }, tables) => read(tables, findKey(tables.agents, agentId) ?? agentId, operation, true),
  fromMesos: {
    [CallType.RESERVE_RESOURCES]: ({ reserveResources: call }, tables) => fromMesos(tables, call, { type: OperationType.RESERVE, reserve: call }),
    [CallType.UNRESERVE_RESOURCES]: ({ unreserveResources: call }, tables) =>
      fromMesos(tables, call, { type: OperationType.UNRESERVE, unreserve: call }),
    [CallType.CREATE_VOLUMES]: ({ createVolumes: call }, tables) => fromMesos(tables, call, { type: OperationType.CREATE, create: call }),
    [CallType.DESTROY_VOLUMES]: ({ destroyVolumes: call }, tables) => fromMesos(tables, call, { type: OperationType.DESTROY, destroy: call }),
    [CallType.GROW_VOLUME]: ({ growVolume: call }, tables) => fromMesos(tables, call, { type: OperationType.GROW_VOLUME, growVolume: call }),
    [CallType.SHRINK_VOLUME]: ({ shrinkVolume: call }, tables) => fromMesos(tables, call, { type: OperationType.SHRINK_VOLUME, shrinkVolume: call }),
  },
  permissions: (request) => permissionsFor(request),
  run(state, tx, args, { caller }) {
    const { principal } = caller;
    const request = args.defaultsPrincipal && principal !== "" ? read(state.tables, args.agentId, withPrincipal(args.info, principal), false) : args;
    if ("refused" in request) return request;
    const error = principalError(request, principal);
    if (error !== undefined) return refuse("invalid", error);
    const owner = { frameworkId: "", principal };
    const id = request.info.id?.value;
    const known = id === undefined ? undefined : state.tables.operations.withId(owner, id);
    if (known !== undefined) {
      const isRepetition = known.agentId === request.agentId && sameContent(known.info, request.info);
      return isRepetition ? accepted(state, known) : refuse("invalid", `'id': operation '${id}' exists with other content`);
    }
    wantAgent(state, tx, request.agentId);
    const unavailable = agentRejection(state, tx.now, request.agentId) ?? resourceRejection(state, request) ?? quotaRejection(state, request, caller);
    if (unavailable !== undefined) return unavailable;
    const prepared = prepare(state, tx, request, owner, "");
    if (!prepared.ok) return refuse("conflict", prepared.error);
    rescindUntilAvailable(state, tx, request);
    const displacesOffers =
      isReserve(request) && state.allocator.quotaBreach(request.agentId, request.conversion, { countsOffers: true }) !== undefined;
    commit(state, tx, prepared.value);
    state.allocator.applyToFree(request.agentId, request.conversion);
    if (displacesOffers) offers.rescindAboveQuota(state, tx);
    allocation.request(state, tx.now);
    return accepted(state, prepared.value.record);
  },
};

function fromMesos(tables: Tables, call: { readonly agentId?: AgentID | undefined } | undefined, operation: Offer_Operation): Args | Rejection {
  return read(tables, call?.agentId?.value ?? "", operation, false);
}

function read(tables: Tables, agentId: string, operation: Offer_Operation, defaultsPrincipal: boolean): Args | Rejection {
  const request = readRequest(tables, agentId, operation);
  if (!request.ok) return refuse("invalid", request.error);
  if (operation.type === OperationType.RESERVE && allocationRoles(operation).size > 0) {
    return refuse("invalid", "'reserve.resources': an operator's resources must not have 'allocation_info'");
  }
  return { ...request.value, defaultsPrincipal };
}

/** Sets the principal of the reservation or volume that the operation makes, unless it has one. */
function withPrincipal(operation: Offer_Operation, principal: string): Offer_Operation {
  const { reserve, create } = operation;
  const inReservation = ({ reservations, reservation, ...resource }: Resource): Resource => ({
    ...resource,
    ...(reservation && { reservation: { ...reservation, principal: reservation.principal ?? principal } }),
    reservations: reservations.map((each, at) => (at === reservations.length - 1 ? { ...each, principal: each.principal ?? principal } : each)),
  });
  const inVolume = ({ disk, ...resource }: Resource): Resource => ({
    ...resource,
    disk: { ...disk, persistence: { ...disk?.persistence, principal: disk?.persistence?.principal ?? principal } },
  });
  if (reserve !== undefined) return { ...operation, reserve: { ...reserve, resources: reserve.resources.map(inReservation) } };
  return create === undefined ? operation : mapResources(operation, inVolume);
}

/** Only a confirmed agent's reservations are known to be those of the registry. */
function agentRejection(state: MasterState, now: number, agentId: string): Rejection | undefined {
  if (confirmedStream(state, agentId) !== undefined) return undefined;
  const standing = state.tables.agents.get(agentId)?.standing?.$case;
  if (standing === "in" || isAwaited(state, now, agentId)) return refuse("unavailable", `agent ${agentId} is not connected; try again when it is`);
  const mesos = badRequest("No agent found with specified ID");
  if (standing === undefined) return unknownId("agent", agentId, mesos);
  return refuse("conflict", `agent ${agentId} is ${standing === "goneAt" ? "gone" : "unreachable"}`, mesos);
}

function resourceRejection(state: MasterState, { agentId, info, conversion }: OperationRequest): Rejection | undefined {
  if (state.nearlyFull !== "" && !isRelease(info)) return refuse("unavailable", state.nearlyFull);
  const [total, used] = [agentTotal(state.tables, agentId), usedOn(state, agentId)];
  const names = new Set(info.type === OperationType.CREATE ? total.volumes().map(volumeName) : []);
  const taken = conversion.converted.volumes().find((volume) => names.has(volumeName(volume)));
  if (taken !== undefined) {
    const message = `'disk.persistence.id': role '${taken.role}' already has a volume '${taken.traits.volume.id}' on this agent`;
    return refuse("conflict", message, badRequest(`Invalid CREATE operation: ${message}`));
  }
  const [totalOfIdentity, usedOfIdentity] = [Map.groupBy(total.entries, identityText), Map.groupBy(used.entries, identityText)];
  for (const entry of conversion.consumed.entries) {
    const [needed, identity] = [Resources.of([entry]), identityText(entry)];
    const [present, busy] = [Resources.of(totalOfIdentity.get(identity) ?? []), Resources.of(usedOfIdentity.get(identity) ?? [])];
    const [exists, isFree] = [present.contains(needed), !busy.meets(needed) && present.contains(busy.add(needed))];
    if (exists && isFree) continue;
    const message = exists ? `${needed.toString()} is in use by tasks or executors: end them first` : `the agent does not have ${needed.toString()}`;
    // Mesos validates volumes before it tries to apply an operation.
    return refuse("conflict", message, info.type === OperationType.DESTROY ? badRequest(`Invalid DESTROY operation: ${message}`) : undefined);
  }
  return undefined;
}

function isReserve({ info }: OperationRequest): boolean {
  return info.type === OperationType.RESERVE;
}

/** Quota binds a caller that could not lift it. Otherwise a framework's identity would leave its limit behind by using the operator API (16.2). */
function quotaRejection(state: MasterState, request: OperationRequest, caller: Caller): Rejection | undefined {
  const breach = isReserve(request) ? state.allocator.quotaBreach(request.agentId, request.conversion, { countsOffers: false }) : undefined;
  if (breach === undefined) return undefined;
  const reserved = [...new Set(reservationsMade(request).map(({ role }) => role))];
  const roles = [...new Set([...reserved, ...reserved.flatMap(ancestorsOf).filter((role) => state.tables.quota.byRole.has(role))])];
  if (denial(state.policy, caller, "updateQuota", { roles }) === undefined) return undefined;
  const problem =
    breach.reason === "limit"
      ? `role '${breach.role}' would exceed its quota limit of ${amountText(breach.name, breach.limit)}`
      : `the reservation would take ${breach.name} that quota guarantees to other roles`;
  return refuse("conflict", `'reserve.resources': ${problem}: reserve less, or ask an operator to change the quota`);
}

/** Offers that hold nothing of what is still missing stay outstanding. */
function rescindUntilAvailable(state: MasterState, tx: Tx, request: OperationRequest): void {
  const { agentId, conversion } = request;
  rescindOffersWithVolumes(state, tx, request);
  for (const id of [...(state.offersByAgent.get(agentId) ?? [])]) {
    const available = state.allocator.available(agentId);
    const missing = conversion.consumed.exclusive().filter((entry) => !available.contains(Resources.of([entry])));
    if (missing.isEmpty) return;
    if (sharesIdentity(state.offers.get(id)!.resources, missing)) offers.rescind(state, tx, id);
  }
}

function accepted({ tables }: MasterState, record: OperationRecord): Outcome {
  return { answer: { $case: "operations", value: { operations: [operationView(tables, record)] } }, mesos: { code: 202, message: "" } };
}
