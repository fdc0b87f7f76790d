/** Validates and authorizes an offer operation, whether a framework or an operator requests it (15.2). */
import { type Offer_Operation, Offer_Operation_Type as OperationType, type Resource } from "../../../wire/gen/mesos/v1/mesos.ts";
import { printable } from "../../../util/base/printable.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { ActionTarget } from "../../authorization/policy.ts";
import type { Action } from "../../authorization/rules.ts";
import { accept, type Checked, refuse } from "../../model/checked.ts";
import { MAX_ID_BYTES, newNameError, utf8Length } from "../../model/ids.ts";
import { limits } from "../../model/bounds/limits.ts";
import { conversionOf } from "../../model/resources/conversions.ts";
import { operationBytes, withRecordedVolumes } from "../../model/resources/reservations.ts";
import type { ResourceEntry } from "../../model/resources/resource-entries.ts";
import { type Reservation, reservationsOf } from "../../model/resources/resource-traits.ts";
import { type Conversion, Resources } from "../../model/resources/resources.ts";
import { totalOf } from "../../registry/agent-total.ts";
import type { Tables } from "../../registry/tables.ts";

export interface OperationRequest {
  readonly agentId: string;
  /** As it is stored, and compared with a repetition. */
  readonly info: Offer_Operation;
  readonly conversion: Conversion;
}

/** Checks what depends neither on the caller nor on what is free. */
export function readRequest(tables: Tables, agentId: string, operation: Offer_Operation): Checked<OperationRequest> {
  const error = sizeError(operation) ?? operationIdError(operation);
  if (error !== undefined) return refuse(error);
  const info = storedForm(operation);
  const conversion = conversionOf(info);
  if (!conversion.ok) return conversion;
  if (conversion.value.consumed.equals(conversion.value.converted)) return refuse("'reserve.source' and 'reserve.resources' must differ");
  return accept({ agentId, info, conversion: withRecordedVolumes(conversion.value, agentTotal(tables, agentId)) });
}

export function sizeError(operation: Offer_Operation): string | undefined {
  if (operationBytes(operation) <= limits.operationBytes) return undefined;
  return `The operation is larger than ${limits.operationBytes} bytes: divide it into several`;
}

function operationIdError({ id }: Offer_Operation): string | undefined {
  if (id === undefined) return undefined;
  const { value = "" } = id;
  return value === "" || utf8Length(value) > MAX_ID_BYTES ? `'id' must have 1 to ${MAX_ID_BYTES} bytes` : newNameError("'id'", value);
}

/** Empty for an unknown agent. */
export function agentTotal({ agents }: Tables, agentId: string): Resources {
  const row = agents.get(agentId);
  const total = row === undefined ? undefined : totalOf(row);
  return total?.ok === true ? total.value.resources : Resources.none;
}

/** Returns only the part that the operation's type selects, with each resource replaced by `change`. */
export function mapResources(operation: Offer_Operation, change: (resource: Resource) => Resource): Offer_Operation {
  const { type, id, reserve, unreserve, create, destroy, growVolume, shrinkVolume } = operation;
  const all = (resources: readonly Resource[] = []): Resource[] => resources.map(change);
  const one = (resource: Resource | undefined): Resource | undefined => resource && change(resource);
  const common = { type, ...(id && { id: { value: id.value } }) };
  switch (type) {
    case OperationType.RESERVE:
      return { ...common, reserve: { source: all(reserve?.source), resources: all(reserve?.resources) } };
    case OperationType.UNRESERVE:
      return { ...common, unreserve: { resources: all(unreserve?.resources) } };
    case OperationType.CREATE:
      return { ...common, create: { volumes: all(create?.volumes) } };
    case OperationType.DESTROY:
      return { ...common, destroy: { volumes: all(destroy?.volumes) } };
    case OperationType.GROW_VOLUME:
      return { ...common, growVolume: { volume: one(growVolume?.volume), addition: one(growVolume?.addition) } };
    case OperationType.SHRINK_VOLUME:
      return { ...common, shrinkVolume: { volume: one(shrinkVolume?.volume), subtract: shrinkVolume?.subtract } };
    default:
      return common;
  }
}

export function storedForm(operation: Offer_Operation): Offer_Operation {
  return mapResources(operation, ({ allocationInfo: _, ...resource }) => resource);
}

/** The roles in the `allocation_info` of the operation's resources. */
export function allocationRoles(operation: Offer_Operation): ReadonlySet<string> {
  const roles = new Set<string>();
  mapResources(operation, (resource) => {
    if (resource.allocationInfo?.role !== undefined) roles.add(resource.allocationInfo.role);
    return resource;
  });
  return roles;
}

/** The reservations that a RESERVE makes. */
export function reservationsMade({ info, conversion }: OperationRequest): Reservation[] {
  if (info.type !== OperationType.RESERVE) return [];
  return hasSource(info) ? replacedLevels(conversion.converted, conversion) : conversion.converted.entries.flatMap(innermost);
}

/** The reservations that an UNRESERVE, or a RESERVE with a `source`, removes. */
function reservationsRemoved({ info, conversion }: OperationRequest): Reservation[] {
  if (info.type === OperationType.UNRESERVE) return conversion.consumed.entries.flatMap(innermost);
  return hasSource(info) ? replacedLevels(conversion.consumed, conversion) : [];
}

export function isRelease({ type }: Offer_Operation): boolean {
  return type === OperationType.UNRESERVE || type === OperationType.DESTROY;
}

export function hasSource({ reserve }: Offer_Operation): boolean {
  return (reserve?.source.length ?? 0) > 0;
}

function innermost(entry: ResourceEntry): readonly Reservation[] {
  return reservationsOf(entry).slice(-1);
}

/** The dynamic reservations on one side of a conversion, except for the outer levels that all resources on both sides share. */
function replacedLevels(side: Resources, { consumed, converted }: Conversion): Reservation[] {
  const [first = [], ...others] = [...consumed.entries, ...converted.entries].map(reservationsOf);
  const differing = first.findIndex((level, at) => others.some((stack) => !sameContent(stack[at], level)));
  const shared = differing < 0 ? first.length : differing;
  return side.entries.flatMap((entry) => reservationsOf(entry).slice(shared)).filter(({ type }) => type === "dynamic");
}

/** A caller with a principal must name it in each reservation and volume that it makes. With `mayOmit`, it may also name none. */
export function principalError(request: OperationRequest, principal: string, mayOmit: boolean = false): string | undefined {
  if (principal === "") return undefined;
  const isCreate = request.info.type === OperationType.CREATE;
  const named = isCreate ? request.conversion.converted.volumes().map(({ traits }) => traits.volume) : reservationsMade(request);
  const other = named.find((each) => each.principal !== principal && !(mayOmit && each.principal === undefined));
  if (other === undefined) return undefined;
  const found = other.principal === undefined ? "is not set" : `is '${printable(other.principal).slice(0, MAX_ID_BYTES)}'`;
  return `'${isCreate ? "disk.persistence.principal" : "reservation.principal"}' must be the caller's principal '${printable(principal)}', and ${found}`;
}

/** The caller needs all of these permissions. */
export function permissionsFor(request: OperationRequest): [Action, ActionTarget][] {
  const { consumed, converted } = request.conversion;
  const onVolumes = (action: Action, resources: Resources): [Action, ActionTarget][] =>
    resources.volumes().map(({ role, traits }) => [action, { roles: [role], owner: traits.volume.principal }]);
  const onReservations = (action: Action, reservations: readonly Reservation[]): [Action, ActionTarget][] =>
    reservations.map(({ role, principal }) => [action, { roles: [role], owner: principal }]);
  switch (request.info.type) {
    case OperationType.CREATE:
      return onVolumes("createVolume", converted);
    case OperationType.DESTROY:
      return onVolumes("destroyVolume", consumed);
    case OperationType.GROW_VOLUME:
    case OperationType.SHRINK_VOLUME:
      return onVolumes("resizeVolume", consumed);
    default:
      return [
        ...onReservations("unreserveResources", reservationsRemoved(request)),
        ...onReservations("reserveResources", reservationsMade(request)),
      ];
  }
}
