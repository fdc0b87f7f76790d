/**
 * Decides how a one-off command gets the volumes of its service. No instance is stopped for a command, and no working one is held back.
 *
 *     the service's instance                  access
 *     runs                                    shared: the command is its guest, and ends with it
 *     is stopped, or keeps crashing           lent: the command takes its place
 *     is starting or stopping                 pending, until one of the above applies; absent when the wait is over
 *     is out of contact                       absent: the volumes' paths can be neither read nor written
 *     is one of several                       none: the volumes' paths are read-only
 */
import type { VolumeVariants } from "../../launch/one-off-volumes.ts";
import { awaitsData } from "../feature.ts";
import { staysEnded } from "../instances/ended.ts";
import { absenceOf } from "../instances/failed-disks.ts";
import type { Instance } from "../instances/instance-state.ts";
import { openSeries } from "../instances/stability.ts";
import { servingVersion } from "../rules/rollout-view.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { isWriterAway } from "../volumes/copies/sets.ts";
import { isLaunchHeld } from "../volumes/inventory/stage.ts";
import { runningInstanceOf } from "../volumes/guests/holders.ts";
import { isHeld } from "../volumes/losses.ts";
import { awaitsLookup } from "../volumes/orphan-volumes.ts";

export type VolumeAccess =
  | { readonly kind: "shared" }
  | { readonly kind: "lent"; readonly index: number }
  | { readonly kind: "pending" | "absent" | "none"; readonly reason: string };

export interface AccessRequest {
  readonly taskId: string;
  readonly runVersion: string;
  readonly variants: VolumeVariants;
  readonly waitsUntil: number;
}

/** After this time, a task runs without the volumes that it waits for. */
export const VOLUME_WAIT_MS = 60_000;
export const VOLUME_REVIEW_MS = 1_000;
/** A program that lacks its configuration usually exits within this time, and would take a guest with it. */
const STARTUP_MS = 5_000;
const CRASH_LOOP_FAILURES = 2;
const SEVERAL: VolumeAccess = { kind: "none", reason: "each of its instances has its own" };

export function chooseAccess(state: State, service: Service, request: AccessRequest): VolumeAccess {
  const { indexes } = service.record;
  // A command has the index 0, and each index of a guest has its own directories.
  if (request.variants.lent.volumesFrom !== undefined) return indexes.every((index) => index === 0) ? { kind: "shared" } : SEVERAL;
  const [index = 0, ...others] = indexes.length > 0 ? indexes : service.volumes.keys();
  if (others.length > 0) return SEVERAL;

  const isOverdue = state.now >= request.waitsUntil;
  const running = runningInstanceOf(state, service);
  if (running !== undefined && indexes.length > 0 && (isOverdue || isSteady(state, running))) {
    return request.variants.shared === undefined ? { kind: "none", reason: "its instance uses them through its sandbox" } : { kind: "shared" };
  }

  const volume = service.volumes.get(index);
  if (volume !== undefined && isWriterAway(state, volume)) return { kind: "absent", reason: absenceOf(state, volume) };
  const obstacle = lendingObstacle(state, service, index, request);
  if (isOverdue) return { kind: "absent", reason: obstacle ?? "no host has offered them" };
  return obstacle === undefined ? { kind: "lent", index } : { kind: "pending", reason: obstacle };
}

/**
 * A release step is never lent the volumes, because it has a record of its own. Where it cannot share them, their paths fail for reads
 * too, so that a migration does not succeed on an empty directory. Before the volumes exist, they are empty.
 */
export function chooseStepAccess(state: State, service: Service, request: AccessRequest): VolumeAccess {
  const isNew = request.variants.lent.volumesFrom === undefined && service.volumes.size === 0;
  if (isNew) return { kind: "none", reason: "they are created with its first instance" };
  const access = chooseAccess(state, service, request);
  if (access.kind === "lent") return { kind: "absent", reason: "its instance is not running" };
  return access.kind === "none" ? { ...access, kind: "absent" } : access;
}

function lendingObstacle(state: State, service: Service, index: number, { taskId, runVersion }: AccessRequest): string | undefined {
  const volume = service.volumes.get(index);
  const others = [...service.instances.values()].filter(({ record }) => record.taskId !== taskId);
  const usable = [currentVersion(service), service.versions.get(servingVersion(service))];
  const isStopped = service.record.indexes.length === 0 || staysEnded(service, index);
  if (!usable.some((version) => version?.runVersion === runVersion)) return "its definition has changed";
  if (isHeld(service, index) || volume?.isImporting === true) return "their data has not been accepted";
  if (isLaunchHeld(state, service, index) || awaitsData(state, service, index)) return "they are being moved or restored";
  if (volume === undefined && awaitsLookup(state, service)) return "they have not been found since the restore of etcd";
  if (others.some(({ record }) => record.stopReason === "lent")) return "another command has them";
  if (others.some(({ phase }) => phase !== "waiting")) return "its instance is starting or stopping";
  return isStopped || keepsCrashing(state, service, index, runVersion) ? undefined : "its instance is about to start";
}

function isSteady(state: State, { service, record }: Instance): boolean {
  return state.now - record.startedAt! >= STARTUP_MS && !keepsCrashing(state, service, record.index, record.runVersion);
}

function keepsCrashing(state: State, service: Service, index: number, runVersion: string): boolean {
  const series = openSeries(state, service).get(index);
  return series?.runVersion === runVersion && series.failures >= CRASH_LOOP_FAILURES;
}
