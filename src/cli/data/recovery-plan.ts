/** Decides what `mesarch data restore copy --host` and `--project` do with each instance, and where the moments of their data differ. */
import type { IndexCopiesView, TransferView } from "../../frameworks/services/copy-views.ts";
import { parentOf, ROOT } from "../../frameworks/services/definitions/ids.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ErrorCode } from "../../util/base/errors.ts";
import { age } from "../output/render.ts";
import { awaitsLease, isActive, REPEAT_MS } from "./transfers.ts";

export interface RecoveryScope {
  /** Empty for every host. */
  readonly hosts: readonly string[];
  /** The id of a group. The caller passes only its services. */
  readonly project: string | undefined;
  readonly hostIsOff: boolean;
  /** Instances on hosts that are up return to earlier data too. */
  readonly goesBack: boolean;
}

export interface Recovery {
  readonly id: string;
  readonly index: number;
  /** Where the instance was before its recovery. */
  readonly host: string;
  /** `unaffected`: it keeps its current data, and is listed because another instance of its project does not. */
  readonly state: "planned" | "recovering" | "recovered" | "failed" | "unrecoverable" | "unaffected";
  /** The time of the data with which it continues. */
  readonly moment?: number | undefined;
  readonly transfer?: TransferView | undefined;
  /** This command has not started its recovery. */
  readonly isEarlier?: true | undefined;
  readonly problem?: { readonly code: ErrorCode; readonly message: string; readonly remedy?: string | undefined } | undefined;
}

export interface Candidate extends Recovery {
  readonly volumes: IndexCopiesView;
}

/** A `planned` instance has no moment yet, because only the framework knows which copy it would use. */
export function planRecoveries(services: readonly ServiceView[], scope: RecoveryScope, now: number): Candidate[] {
  const present = services.filter(({ status }) => status !== "removing").sort((a, b) => (a.id < b.id ? -1 : 1));
  const all = present.flatMap((service) => (service.copies ?? []).flatMap((volumes) => candidateOf(service, volumes, scope, now) ?? []));
  const affected = new Set(all.filter(({ state }) => state !== "unaffected").map(({ id }) => projectOf(id, scope)));
  // Services outside of any group have nothing to do with each other.
  return all.filter(({ id, state }) => state !== "unaffected" || (projectOf(id, scope) !== ROOT && affected.has(projectOf(id, scope))));
}

/** Returns undefined for an instance that is on a lost host outside of the scope. */
function candidateOf(service: ServiceView, volumes: IndexCopiesView, scope: RecoveryScope, now: number): Candidate | undefined {
  const { index, host, hostState, copies, transfer } = volumes;
  const instance = { id: service.id, index, host, volumes };
  const isNamed = (name: string): boolean => scope.hosts.length === 0 || scope.hosts.includes(name);
  const isLost = hostState !== "up";
  // A finished recovery onto a host is no recovery from that host.
  const isOnNamedHost = isNamed(host) && (scope.goesBack || isActive(transfer));
  if (transfer !== undefined && isRepeated(volumes, transfer, scope, now) && (isNamed(transfer.fromHost) || isOnNamedHost)) {
    const moment = transfer.lost?.from ?? copies.find((copy) => copy.host === transfer.toHost)?.takenAt;
    return { ...instance, host: transfer.fromHost, state: isActive(transfer) ? "recovering" : "recovered", moment, transfer, isEarlier: true };
  }
  if (!isNamed(host) || !(isLost || scope.goesBack)) return isLost ? undefined : { ...instance, state: "unaffected" };
  if (copies.some(({ takenAt }) => takenAt !== undefined)) return { ...instance, state: "planned" };
  return { ...instance, state: "unrecoverable", problem: withoutCopy(service, volumes) };
}

/** Whether an earlier run of the command, or the cluster itself, has begun the recovery that is asked for. */
function isRepeated({ host, hostState }: IndexCopiesView, transfer: TransferView, { hostIsOff, goesBack }: RecoveryScope, now: number): boolean {
  const { kind, cause, stage, toHost, startedAt } = transfer;
  if (kind !== "recovery" || cause === "seed" || stage === "failed" || (cause === "rewind" && !goesBack)) return false;
  // The host of the recovered instance is lost too, or the statement ends the wait for a lease.
  if ((hostState !== "up" && host === toHost) || (hostIsOff && awaitsLease(transfer))) return false;
  return stage !== "done" || now - startedAt < REPEAT_MS;
}

function withoutCopy({ id, volumeBackups = [] }: ServiceView, { index, host, hostState, copies }: IndexCopiesView): Recovery["problem"] {
  const backupAt = volumeBackups.find((each) => each.index === index)?.lastSuccessAt;
  const steps = [
    ...(hostState === "silent" ? [`It continues with all its data if ${host} returns.`] : []),
    ...(backupAt === undefined
      ? []
      : [`To restore its backup of ${new Date(backupAt).toISOString()}, run mesarch data restore backup ${id} ${index}`]),
    ...(backupAt === undefined && hostState !== "up" ? [`To start empty and keep the old volumes, run mesarch data wipe ${id} ${index} --keep`] : []),
  ];
  const message = copies.length === 0 ? "its volumes have no copy" : "its copy has no complete snapshot";
  return { code: "not_found", message, remedy: steps.join(" ") || "It keeps its current data" };
}

/** One warning for each project whose instances continue with data of different times. */
export function momentWarnings(recoveries: readonly Recovery[], scope: RecoveryScope): string[] {
  const dated = recoveries.filter(({ state, moment }) => state === "unaffected" || (moment !== undefined && state !== "failed"));
  return [...Map.groupBy(dated, ({ id }) => projectOf(id, scope)).values()].flatMap((members) => {
    const sorted = members.toSorted((a, b) => (a.moment ?? Number.MAX_VALUE) - (b.moment ?? Number.MAX_VALUE));
    const [oldest, newest] = [sorted[0]!, sorted.at(-1)!];
    if (oldest.moment === undefined || oldest.moment === newest.moment) return [];
    const [first, last] = [oldest, newest].map(({ id, index }) => (oldest.id === newest.id ? `instance ${index} of ${id}` : id));
    const difference =
      newest.moment === undefined
        ? `${first} has the data of ${new Date(oldest.moment).toISOString()}, while ${last} keeps its current data`
        : `the data of ${first} is ${age(newest.moment - oldest.moment)} older than that of ${last}`;
    return [
      `the moments differ: ${difference}. One may refer to data that the other lacks, so check them. To prevent this, see "One moment" in docs/data/copies.md`,
    ];
  });
}

function projectOf(id: string, { project }: RecoveryScope): string {
  return project ?? parentOf(id);
}
