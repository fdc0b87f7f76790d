/** Reservations, volumes and offer operations as the history records them. It does not use the product's resource arithmetic. */
import type { OperationRecord } from "../../src/wire/gen/mesarch/v1/operations.ts";
import { type Offer_Operation, OperationState, type OperationStatus, type Resource } from "../../src/wire/gen/mesos/v1/mesos.ts";
import type { Amounts, OperationRow, OperationStateName } from "./event.ts";

/** Workloads give each reservation a unique value for this label. It distinguishes volumes that had the same id. */
export const RESERVATION_LABEL = "reservation";

export interface ReservedKey {
  readonly name: string;
  readonly role: string;
  readonly label: string;
  /** Empty unless the resource is a volume. */
  readonly volume: string;
}

const stateNames = new Map(Object.entries(OperationState).map(([name, value]) => [value as number, name as OperationStateName]));

/** Undefined unless the resource is dynamically reserved. Accepts the old and the new format. */
export function reservedKeyOf({ name = "", role, reservation, reservations, disk }: Resource): ReservedKey | undefined {
  const innermost = reservations.at(-1) ?? reservation;
  if (innermost === undefined) return undefined;
  const label = innermost.labels?.labels.find(({ key }) => key === RESERVATION_LABEL || key === "mesarch.services.reservation")?.value ?? "";
  return { name, role: innermost.role ?? role ?? "", label, volume: disk?.persistence?.id ?? "" };
}

export function parseReservedKey(text: string): ReservedKey {
  const [name = "", role = "", label = "", volume = ""] = text.split(" ");
  return { name, role, label, volume };
}

/** In thousandths, by "name role label volume". */
export function reservedAmountsOf(resources: readonly Resource[]): Amounts {
  return sumOf(resources.map((resource) => amountOf(resource, 1)));
}

/** The labels of the volumes among the resources. */
export function volumesOf(resources: readonly Resource[]): string[] {
  return resources.flatMap((resource) => (resource.disk?.persistence === undefined ? [] : (reservedKeyOf(resource)?.label ?? [])));
}

export function unreservedOf(resources: readonly Resource[]): Resource[] {
  return resources.filter((resource) => reservedKeyOf(resource) === undefined);
}

/** The reserved disk that a volume is made of. */
export function diskOf(volume: Resource): Resource {
  return { ...volume, disk: undefined, shared: undefined };
}

/** Omits the names whose sum is zero. */
export function sumOf(all: Iterable<Amounts>): Amounts {
  const sums = new Map<string, number>();
  for (const amounts of all) for (const [key, amount] of Object.entries(amounts)) sums.set(key, (sums.get(key) ?? 0) + amount);
  return Object.fromEntries([...sums].filter(([, amount]) => amount !== 0));
}

export function operationRow({ agentId, frameworkId, info = {}, state }: OperationRecord): OperationRow {
  return {
    agent: agentId,
    framework: frameworkId,
    operation: info.id?.value ?? "",
    state: stateNames.get(state)!,
    change: changeOf(info),
    destroys: volumesOf(info.destroy?.volumes ?? []),
  };
}

export function operationUpdateOf(
  framework: string,
  { operationId, state, uuid }: OperationStatus,
): { framework: string; operation: string; state: OperationStateName; uuid: string } {
  return { framework, operation: operationId?.value ?? "", state: stateNames.get(state ?? 0)!, uuid: Buffer.from(uuid?.value ?? []).toString("hex") };
}

function changeOf({ reserve, unreserve, create, destroy, growVolume, shrinkVolume }: Offer_Operation): Amounts {
  const convert = (volume: Resource, sign: 1 | -1, scalar = volume.scalar): Amounts =>
    sumOf([amountOf({ ...volume, scalar }, sign), amountOf({ ...diskOf(volume), scalar }, -sign)]);
  return sumOf([
    ...(reserve?.resources ?? []).map((resource) => amountOf(resource, 1)),
    ...(unreserve?.resources ?? []).map((resource) => amountOf(resource, -1)),
    ...(create?.volumes ?? []).map((volume) => convert(volume, 1)),
    ...(destroy?.volumes ?? []).map((volume) => convert(volume, -1)),
    ...(growVolume === undefined ? [] : [convert(growVolume.volume!, 1, growVolume.addition?.scalar)]),
    ...(shrinkVolume === undefined ? [] : [convert(shrinkVolume.volume!, -1, shrinkVolume.subtract)]),
  ]);
}

function amountOf(resource: Resource, factor: number): Amounts {
  const key = reservedKeyOf(resource);
  return key === undefined
    ? {}
    : { [`${key.name} ${key.role} ${key.label} ${key.volume}`]: factor * Math.round((resource.scalar?.value ?? 0) * 1_000) };
}
