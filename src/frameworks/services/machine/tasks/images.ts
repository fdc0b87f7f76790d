/**
 * Acts on what agents report about the images of instances.
 *
 * A service learns the `VOLUME`s of its image at its first launch. The agent refuses that launch, the version gets mounts for the paths,
 * and the next launch reserves a volume. No instance of the version has run by then, so the version is changed in place.
 */
import { MesarchError, TaskState, type TaskStatus } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { type App, persistentVolumes } from "../../definitions/app.ts";
import { holderVolumeOf, keptImagePaths, wantsImageVolumes, withImageVolumes } from "../../definitions/image-volumes.ts";
import { limits } from "../../definitions/limits.ts";
import { type InstanceImage, instanceImageOf, openPortsOf, withImageCheck } from "../../launch/image.ts";
import { checkLaunchable } from "../../launch/launchable.ts";
import { addVersion, storedBytes } from "../changes/catalog.ts";
import { pinVersion } from "../changes/image-digests.ts";
import type { StepRecord } from "../records.ts";
import { writeVersion } from "../versions/stored-versions.ts";
import { holderOf } from "../volumes/guests/holders.ts";
import { currentVersion, type Service, type State, updateInstance } from "../state.ts";
import { recordEvent, recordInstanceEvent } from "../history/history.ts";
import { hasSameStorage } from "../volumes/storage-changes.ts";
import type { Instance } from "../instances/instance-state.ts";
import { forgetInstance, stopInstance } from "../instances/instances.ts";

type FirstLaunch = Pick<Instance, "app" | "service">;

/** NAME_MAX of Linux. */
const MAX_NAME_LENGTH = 255;

/** The facts are stored, because masters of release 0.3.0 do not repeat them in a reconciliation. */
export function recordImage(state: State, instance: Instance, status: TaskStatus): void {
  const { record } = instance;
  const image = record.image === undefined ? learnImage(state, instance.service, record.runVersion, status) : withLateFacts(record.image, status);
  const openPorts = openPortsOf(status) ?? record.openPorts;
  if (image === record.image && sameContent(openPorts, record.openPorts)) return;
  updateInstance(state, instance, { image, openPorts });
  instance.app = withImageCheck(instance.app, image);
}

/** A status that is sent before the volumes are filled lacks the edits and the host paths. An upgraded agent adds the latter. */
function withLateFacts(known: InstanceImage, status: TaskStatus): InstanceImage {
  const reported = instanceImageOf(status);
  const image = known.hostPaths === undefined && reported?.hostPaths !== undefined ? { ...known, hostPaths: reported.hostPaths } : known;
  const leftOutEdits = image.leftOutEdits && reported?.leftOutEdits;
  return (leftOutEdits?.length ?? 0) > (image.leftOutEdits?.length ?? 0) ? { ...image, leftOutEdits } : image;
}

/** Pins an open version to the image that one of its tasks reports, and remembers that the task's agent has that image. */
export function learnImage(state: State, service: Service, runVersion: string, status: TaskStatus | undefined): InstanceImage | undefined {
  const image = status && instanceImageOf(status);
  if (image?.digest === undefined) return image;
  const { address, ...facts } = image;
  pinVersion(state, service, runVersion, image.digest);
  return { ...facts, hosts: state.instances.imageHosts.add(service.record.owner.principal, image.digest, address === undefined ? [] : [address]) };
}

/** Call this when an instance has started. The first launches of an open version can find different images under its tag. */
export function replaceIfOtherImage(state: State, instance: Instance): void {
  const { app, record } = instance;
  const digest = record.image?.digest;
  if (digest === undefined || (app.imageDigest ?? digest) === digest || record.stopReason !== undefined) return;
  recordInstanceEvent(state, instance, "restart", "found another image under the tag than the first task of its version");
  stopInstance(state, instance, "updated");
}

/** Whether the instance is the only one of a version that may still get mounts. */
export function awaitsImageVolumes(instance: Instance): boolean {
  const { app, service, record } = instance;
  // The instance has the definition of its run version, and `imageVolumes` can change without a new one.
  if (!wantsImageVolumes(app) || !wantsImageVolumes(currentVersion(service).app)) return false;
  if (service.record.indexes.length !== 1 || service.record.proven.includes(record.runVersion)) return false;
  return service.instances.values().every((other) => other === instance || other.record.runVersion !== record.runVersion);
}

/** Call this for an instance that has ended. Returns whether it was refused for its image's volumes, and is launched again. */
export function addImageVolumes(state: State, instance: Instance, status: TaskStatus | undefined): boolean {
  const { record } = instance;
  const paths = (status && instanceImageOf(status)?.volumes) ?? [];
  if (paths.length === 0 || record.startedAt !== undefined || record.stopReason !== undefined || !awaitsImageVolumes(instance)) return false;
  addMounts(state, instance, record.runVersion, paths);
  instance.status = { state: status!.state, message: status!.message };
  forgetInstance(state, instance);
  return true;
}

/** The release step is the first launch of its version. Without the mounts, it would write to a `VOLUME` that is deleted with it. */
export function stepAwaitsImageVolumes(service: Service): boolean {
  return wantsImageVolumes(currentVersion(service).app) && service.record.indexes.length === 1;
}

/** Like `addImageVolumes`, for a release step. TASK_ERROR shows that its program has not run. */
export function addImageVolumesOfStep(state: State, service: Service, { runVersion }: StepRecord, status: TaskStatus | undefined): boolean {
  const paths = status?.state === TaskState.TASK_ERROR ? (instanceImageOf(status)?.volumes ?? []) : [];
  if (paths.length === 0 || runVersion !== currentVersion(service).runVersion || !stepAwaitsImageVolumes(service)) return false;
  addMounts(state, { app: currentVersion(service).app, service }, runVersion, paths);
  return true;
}

function addMounts(state: State, first: FirstLaunch, runVersion: string, paths: readonly string[]): void {
  const { service } = first;
  const holderVolume = writableHolderVolume(state, first);
  const withMounts = (app: App): App => withImageVolumes(app, paths, { holderVolume });
  const hasPlace = first.app.volumesFrom === undefined || holderVolume !== undefined;
  const isKept = hasPlace && canKeep(first, withMounts(first.app), paths);
  // Instances use the definition of the run version, which is the oldest. With that one last, a takeover in between only repeats this.
  for (const { bytes: _bytes, ...version } of [...service.versions.values()].reverse()) {
    if (version.runVersion !== runVersion) continue;
    const changed = { ...version, app: isKept ? withMounts(version.app) : { ...version.app, imageVolumes: undefined } };
    addVersion(state, service, changed, storedBytes(changed.app));
    writeVersion(state, service, changed);
  }
  const outcome = isKept ? "is kept in a persistent volume" : "cannot be kept";
  recordEvent(state, service, { kind: "rollout", message: `the data in the image's volume ${paths.join(", ")} ${outcome}` });
}

function writableHolderVolume(state: State, { app, service }: FirstLaunch): string | undefined {
  const holder = holderOf(state, app, service.record.owner.principal);
  return holder && (holderVolumeOf(app) ?? persistentVolumes(currentVersion(holder).app).find(({ mode }) => mode === "RW")?.containerPath);
}

/** If the mounts would not change or could not work, the service runs without them, and a notice warns of that. */
function canKeep({ app, service }: FirstLaunch, changed: App, paths: readonly string[]): boolean {
  const { volumes, docker } = changed.container!;
  const fits = volumes.length <= limits.volumes && docker!.parameters.length <= limits.entries && storedBytes(changed) <= limits.definitionBytes;
  if (!fits || keptImagePaths(changed).length === keptImagePaths(app).length) return false;
  if (service.volumes.size > 0 && !hasSameStorage(app, changed)) return false;
  if (paths.some((path) => encodeURIComponent(path).length > MAX_NAME_LENGTH)) return false;
  try {
    checkLaunchable(changed, () => new Uint8Array(), app);
    return true;
  } catch (error) {
    if (error instanceof MesarchError) return false;
    throw error;
  }
}
