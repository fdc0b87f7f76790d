/** The tables of reservations, volumes and offer operations. */
import { SERVICE_ID_LABEL } from "../../core/model/labels.ts";
import { conversionOf } from "../../core/model/resources/conversions.ts";
import { type ResourceEntry, valueText, withoutVolume } from "../../core/model/resources/resource-entries.ts";
import { isShared, reservationsOf, UNRESERVED } from "../../core/model/resources/resource-traits.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import { THOUSANDTHS } from "../../core/model/resources/scalars.ts";
import { formatBytes } from "../../util/base/units.ts";
import type { OperationView } from "../../wire/gen/mesarch/v1/operations.ts";
import { Offer_Operation_Type as OperationType, OperationState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Kind } from "../output/render.ts";
import type { AgentResources } from "./agent-resources.ts";

export interface ReservationRow {
  readonly agentId: string;
  readonly hostname: string;
  readonly role: string;
  readonly type: "static" | "dynamic";
  /** The roles of the reservations that it refines, outermost first. */
  readonly refines: readonly string[];
  readonly principal: string;
  readonly labels: Readonly<Record<string, string>>;
  /** In the syntax of `--resources`. Volumes count as disk. */
  readonly resources: string;
  readonly used: string;
}

export function reservationRows({ id, hostname, total, used }: AgentResources): ReservationRow[] {
  const stackOf = (entry: ResourceEntry): string => JSON.stringify(reservationsOf(entry));
  const groups = Map.groupBy(
    total.entries.filter(({ role }) => role !== UNRESERVED),
    stackOf,
  );
  return [...groups].map(([stack, entries]) => {
    const reservations = reservationsOf(entries[0]!);
    const { role, type, principal = "", labels } = reservations.at(-1)!;
    return {
      agentId: id,
      hostname,
      role,
      type,
      refines: reservations.slice(0, -1).map((outer) => outer.role),
      principal,
      labels: Object.fromEntries(labels.map(({ key, value = "" }) => [key, value])),
      resources: amountsText(entries),
      used: amountsText(used.entries.filter((entry) => stackOf(entry) === stack)),
    };
  });
}

export const reservations: Kind<ReservationRow> = {
  name: "Reservation",
  columns: [
    { header: "HOST", value: (row) => row.hostname },
    { header: "ROLE", value: (row) => row.role },
    { header: "TYPE", value: (row) => row.type },
    { header: "RESOURCES", value: (row) => row.resources },
    { header: "USED", value: (row) => row.used },
    {
      header: "LABELS",
      value: ({ labels }) =>
        Object.entries(labels)
          .map(([key, value]) => `${key}=${value}`)
          .join(","),
    },
    { header: "REFINES", value: (row) => row.refines.join(","), wide: true },
    { header: "PRINCIPAL", value: (row) => row.principal, wide: true },
    { header: "AGENT", value: (row) => row.agentId, wide: true },
  ],
};

export interface VolumeRow {
  readonly id: string;
  /** Empty unless the services framework made it. */
  readonly service: string;
  readonly role: string;
  readonly agentId: string;
  readonly hostname: string;
  readonly mebibytes: number;
  readonly disk: "root" | "path" | "mount";
  /** Empty for the root disk. */
  readonly root: string;
  readonly shared: boolean;
  readonly inUse: boolean;
  readonly containerPath: string;
  readonly principal: string;
}

export function volumeRows({ id, hostname, total, used }: AgentResources): VolumeRow[] {
  return total.volumes().map((entry) => {
    const { volume, source } = entry.traits;
    return {
      id: volume.id,
      service:
        reservationsOf(entry)
          .at(-1)
          ?.labels.find(({ key }) => key === SERVICE_ID_LABEL)?.value ?? "",
      role: entry.role,
      agentId: id,
      hostname,
      mebibytes: entry.value / THOUSANDTHS,
      disk: source?.type ?? "root",
      root: source?.root ?? "",
      shared: isShared(entry),
      inUse: used.contains(Resources.of([entry])),
      containerPath: volume.containerPath,
      principal: volume.principal ?? "",
    };
  });
}

export const volumes: Kind<VolumeRow> = {
  name: "Volume",
  columns: [
    { header: "ID", value: (row) => row.id },
    { header: "ROLE", value: (row) => row.role },
    { header: "HOST", value: (row) => row.hostname },
    { header: "SIZE", value: (row) => sizeText(row.mebibytes), align: "right" },
    { header: "DISK", value: (row) => `${row.disk} ${row.root}`.trimEnd() },
    { header: "STATE", value: (row) => `${row.inUse ? "in use" : "idle"}${row.shared ? ", shared" : ""}` },
    { header: "SERVICE", value: (row) => row.service },
    { header: "PATH", value: (row) => row.containerPath, wide: true },
    { header: "PRINCIPAL", value: (row) => row.principal, wide: true },
    { header: "AGENT", value: (row) => row.agentId, wide: true },
  ],
};

export interface OperationRow extends Pick<OperationView, "uuid" | "agentId" | "frameworkId" | "principal" | "message" | "awaitsAcknowledgement"> {
  /** The id that its framework or operator gave it. */
  readonly id: string;
  readonly type: string;
  readonly state: string;
  readonly resources: string;
  readonly created: string;
}

export function operationRow({ info, state, createdMs, ...rest }: OperationView): OperationRow {
  const conversion = conversionOf(info ?? {});
  const isRelease = info?.type === OperationType.UNRESERVE || info?.type === OperationType.DESTROY;
  const { uuid, agentId, frameworkId, principal, message, awaitsAcknowledgement } = rest;
  return {
    uuid,
    id: info?.id?.value ?? "",
    type: nameOf(OperationType, info?.type),
    state: operationStateName(state),
    resources: conversion.ok ? conversion.value[isRelease ? "consumed" : "converted"].toString() : "",
    agentId,
    frameworkId,
    principal,
    message,
    awaitsAcknowledgement,
    created: new Date(createdMs).toISOString(),
  };
}

export const operations: Kind<OperationRow> = {
  name: "Operation",
  columns: [
    { header: "UUID", value: (row) => row.uuid },
    { header: "TYPE", value: (row) => row.type },
    { header: "STATE", value: (row) => (row.awaitsAcknowledgement ? `${row.state}, unacknowledged` : row.state) },
    { header: "AGENT", value: (row) => row.agentId },
    { header: "FRAMEWORK", value: (row) => row.frameworkId },
    { header: "CREATED", value: (row) => row.created, wide: true },
    { header: "ID", value: (row) => row.id, wide: true },
    { header: "PRINCIPAL", value: (row) => row.principal, wide: true },
    { header: "RESOURCES", value: (row) => row.resources, wide: true },
    { header: "MESSAGE", value: (row) => row.message },
  ],
};

export function operationStateName(state: number): string {
  return nameOf(OperationState, state).replace("operation_", "");
}

export function sizeText(mebibytes: number): string {
  return formatBytes(Math.round(mebibytes * 1024 * 1024));
}

/** Sums the entries by name and disk. */
export function amountsText(entries: readonly ResourceEntry[]): string {
  const nameOfEntry = ({ name, traits }: ResourceEntry): string => (traits?.source === undefined ? name : `${name}[${traits.source.root}]`);
  const plain = entries
    .map(withoutVolume)
    .map((entry) => ({ kind: entry.kind, name: nameOfEntry(entry), role: UNRESERVED, value: entry.value }) as ResourceEntry);
  return Resources.of(plain)
    .entries.map((entry) => `${entry.name}:${valueText(entry)}`)
    .join(";");
}

function nameOf(names: Readonly<Record<string, number>>, number: number | undefined): string {
  return (Object.entries(names).find(([, value]) => value === number)?.[0] ?? "unknown").toLowerCase();
}
