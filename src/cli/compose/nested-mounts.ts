/**
 * Makes anonymous volumes visible inside other mounts, as in Docker. Release 0.4.0 let the outer mount hide them, so a service that it
 * deployed has their data in the outer mount, and keeps using it there.
 */
import { posix } from "node:path";
import { parameterValues } from "../../core/model/containers/container-requests.ts";
import { COPY_IMAGE_ANNOTATION } from "../../core/model/containers/docker-annotations.ts";
import { type DockerMount, MOUNT_PARAMETERS, parseMountParameter } from "../../core/model/containers/docker-mounts.ts";
import { annotationValues, enclosingMount, NESTED_VOLUMES_ANNOTATION } from "../../core/model/containers/local-mounts.ts";
import type { App, Image } from "../../frameworks/services/definitions/app.ts";
import { keptImagePaths } from "../../frameworks/services/definitions/image-volumes.ts";
import type { Draft } from "./draft.ts";
import type { Mount } from "./mount.ts";

/** Call it when the other mounts have been added. `otherTargets` are theirs. */
export function addAnonymousVolume(draft: Draft, { field, target }: Mount, otherTargets: ReadonlySet<string>): void {
  const { deployed, project } = draft;
  const outer = enclosingMount(target, otherTargets);
  const hasDataInOuter = outer !== undefined && deployed !== undefined && wasHidden(deployed, target) && hasWritableMount(deployed, outer);
  const volume = draft.volumes.find(({ containerPath }) => containerPath === outer);
  if (hasDataInOuter && volume !== undefined && ("hostPath" in volume || "sharedPath" in volume)) {
    const below = posix.relative(outer, target);
    const source = "hostPath" in volume ? { hostPath: `${volume.hostPath}/${below}` } : { sharedPath: `${volume.sharedPath}/${below}` };
    draft.volumes.push({ containerPath: target, ...source, mode: "RW" });
    draft.addParameter(field, "annotation", `${COPY_IMAGE_ANNOTATION}=${target}`);
    draft.notes.push(`${target} keeps its data in the volume at ${outer}, and gets the image's files if it is empty`);
    return;
  }
  draft.addParameter(field, "volume", target);
  if (hasDataInOuter) {
    const remedy = "To get an empty volume instead, use a named volume.";
    return project.report.warn(field, `stays part of the mount at ${outer}, in which the deployed service has its data`, remedy);
  }
  if (outer !== undefined) draft.addParameter(field, "annotation", `${NESTED_VOLUMES_ANNOTATION}=${target}`);
  if (draft.kind === "replicated" && draft.replicas === 1) return;
  project.report.warn(field, "an anonymous volume is emptied at each restart", "To keep its data, use a named volume.");
}

/**
 * Only the agent knows the `VOLUME`s of the image, so each mount that could contain one is marked. A named volume is not: it starts with
 * the image's files at those paths, and keeps their data.
 */
export function showImageVolumes(draft: Draft): void {
  const { deployed, keys, mounts, uses, files, volumes } = draft;
  const marked = annotationValues(deployed?.container?.docker?.parameters, NESTED_VOLUMES_ANNOTATION);
  for (const target of targetsOf(draft)) {
    const mount = mounts.find((each) => each.target === target);
    const isUploadedFile = volumes.some((volume) => volume.containerPath === target && "imagePath" in volume);
    const isFile = isUploadedFile || (mount && uses.get(mount)?.kind === "file") === true || files.some(({ path }) => path === target);
    const isSystem = /^\/(?:dev|proc|sys|etc\/localtime|etc\/timezone)(?:\/|$)/.test(target);
    if (mount?.type === "volume" || isFile || isSystem) continue;
    if (deployed !== undefined && hasWritableMount(deployed, target) && !marked.includes(target)) continue;
    draft.addParameter(mount?.field ?? keys.self, "annotation", `${NESTED_VOLUMES_ANNOTATION}=${target}`);
  }
}

/** The targets of `volumes` and `tmpfs`. */
export function targetsOf({ mounts, parameters }: Draft): string[] {
  const tmpfs = mountsIn(parameters).filter(({ kind }) => kind === "tmpfs");
  return [...new Set([...mounts, ...tmpfs].map(({ target }) => posix.resolve(target)))];
}

export function isAnonymous({ placements }: Draft, mount: Mount): boolean {
  return mount.type === "volume" && mount.source === "" && !placements.has(mount);
}

/** Whether the service has this anonymous volume, and no storage of its own for it. */
function wasHidden(app: App, target: string): boolean {
  const { volumes = [], docker } = app.container ?? {};
  if (keptImagePaths(app).includes(target) || annotationValues(docker?.parameters, NESTED_VOLUMES_ANNOTATION).includes(target)) return false;
  const sources = new Map(
    volumes.map((volume) => [volume.containerPath, "hostPath" in volume ? volume.hostPath : "sharedPath" in volume ? volume.sharedPath : undefined]),
  );
  const outer = enclosingMount(posix.dirname(target), new Set(sources.keys()));
  const isContinued = outer !== undefined && sources.get(target) === `${sources.get(outer)}/${posix.relative(outer, target)}`;
  return isContinued || parameterValues(docker?.parameters, "volume").includes(target);
}

function hasWritableMount({ container }: App, target: string): boolean {
  const isStored = container?.volumes.some((volume) => volume.containerPath === target && "mode" in volume && volume.mode === "RW") === true;
  return isStored || mountsIn(container?.docker?.parameters).some((mount) => mount.target === target && "isReadOnly" in mount && !mount.isReadOnly);
}

function mountsIn(parameters: Image["parameters"] | undefined): DockerMount[] {
  const parsed = MOUNT_PARAMETERS.flatMap((name) => parameterValues(parameters, name).map((value) => parseMountParameter(name, value)));
  return parsed.flatMap((mount) => (mount.ok ? [mount.value] : []));
}
