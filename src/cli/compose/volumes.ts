/** Adds the mounts of a service to its definition. storage.ts has decided where their data is. */
import { posix, relative } from "node:path";
import { COPY_IMAGE_ANNOTATION } from "../../core/model/containers/docker-annotations.ts";
import { FILL_UPDATES_ANNOTATION, type FillUpdates, mountAccessAnnotation } from "../../core/model/containers/local-mounts.ts";
import { addedVolumeOf, keptImagePaths } from "../../frameworks/services/definitions/image-volumes.ts";
import type { Draft } from "./draft.ts";
import { addLocalFiles } from "./files.ts";
import { isWithin } from "./links.ts";
import { filledTarget } from "./local-content.ts";
import type { Mount } from "./mount.ts";
import { addAnonymousVolume, isAnonymous, showImageVolumes, targetsOf } from "./nested-mounts.ts";
import type { Placement } from "./store-layout.ts";
import type { VolumeUse } from "./volume-uses.ts";

export function addVolumes(draft: Draft): void {
  const { project, layout, fields } = draft;
  const anonymous = draft.mounts.filter((mount) => isAnonymous(draft, mount));
  for (const mount of draft.mounts) if (!isAnonymous(draft, mount)) project.report.attempt(() => addMount(draft, mount));
  const otherTargets = new Set(targetsOf(draft)).difference(new Set(anonymous.map(({ target }) => target)));
  for (const mount of anonymous) project.report.attempt(() => addAnonymousVolume(draft, mount, otherTargets));
  project.report.attempt(() => showImageVolumes(draft));
  if (layout === undefined) return;
  declareVolumes(draft, layout.volumes.length);
  fields["labels"] = { ...(fields["labels"] as object), ...layout.labels };
  if (layout.addedSize !== undefined) fields["imageVolumes"] = { size: layout.addedSize };
}

/** Declares the first `count` persistent volumes. Each precedes its mounts, as in the definitions of earlier releases. */
function declareVolumes({ layout, volumes }: Draft, count: number): void {
  volumes.push(...(layout?.volumes.slice(0, count).filter((volume) => !volumes.includes(volume)) ?? []));
}

function addMount(draft: Draft, mount: Mount): void {
  const { field, type, source, target, options, isReadOnly } = mount;
  const [use, placement] = [draft.uses.get(mount), draft.placements.get(mount)];
  if (placement !== undefined) addStoredVolume(draft, use!, placement);
  else if (use?.host !== undefined) addHostVolume(draft, mount, use.host);
  else if (type === "tmpfs") draft.addParameter(field, "mount", ["type=tmpfs", `target=${target}`, ...options, `readonly=${isReadOnly}`].join(","));
  else if (source.startsWith("/")) addHostPath(draft, mount);
  else if (use === undefined && mount.path !== undefined) addLocalFiles(draft, mount);
}

function addHostPath(draft: Draft, { field, source, target, options, isReadOnly }: Mount): void {
  if (source.endsWith("/docker.sock"))
    field.refuse("the agents have no Docker engine", "Remove the mount. Instead of a proxy, use x-mesarch.routes.");
  draft.addParameter(field, "volume", `${source}:${target}:${[isReadOnly ? "ro" : "rw", ...options].join(",")}`);
  draft.isExclusive ||= !isReadOnly;
  const isPlaced = draft.kind === "global" || draft.constraints.some(([, operator]) => operator === "IS");
  if (isPlaced || source === "/etc/localtime" || source === "/etc/timezone") return;
  const { directory } = draft.project.local;
  // Many files write $PWD/FILE for a file of the project.
  const remedy = isWithin(directory, source)
    ? `To send it from this machine, write ./${relative(directory, source)} instead.`
    : "Use a named volume for data, a relative path for a local file, or choose the host in deploy.placement.";
  draft.project.report.warn(field, `${source} is a path on whichever host first runs the instance`, remedy);
}

function addStoredVolume(draft: Draft, use: VolumeUse, { path, isShared, fill }: Placement): void {
  const { mount, kind } = use;
  const { field, target, subpath = "", options, isReadOnly } = mount;
  const add = (containerPath: string, source: string, fillFrom?: string): void => {
    const mode = isReadOnly ? "RO" : "RW";
    draft.volumes.push({
      containerPath,
      ...(isShared ? { sharedPath: source } : { hostPath: source }),
      mode,
      ...(fillFrom !== undefined && { fillFrom }),
    });
  };
  declareVolumes(draft, (draft.layout?.volumes.findIndex(({ containerPath }) => path.startsWith(`${containerPath}/`)) ?? -1) + 1);
  const { deployed, project } = draft;
  const hidesData = deployed !== undefined && addedVolumeOf(deployed) === undefined && keptImagePaths(deployed).includes(target);
  if (hidesData && project.newVolumes !== "empty") {
    const remedy = "Copy out what you need with mesarch service cp, and apply with --start-empty.";
    project.report.refuse(field, `would hide the data that the service has kept at ${target}`, remedy);
  }
  draft.isExclusive ||= isShared && !isReadOnly;
  const filled = filledTarget(use);
  if (fill?.access !== undefined) draft.addParameter(field, "annotation", mountAccessAnnotation({ ...fill.access, path: filled }));
  if (fill?.except !== undefined) {
    const updates: FillUpdates = { target: filled, service: draft.id, except: fill.except, overwriteAtMs: fill.overwriteAtMs };
    draft.addParameter(field, "annotation", `${FILL_UPDATES_ANNOTATION}=${JSON.stringify(updates)}`);
  }
  if (kind === "file") {
    add(filled, path, fill?.from);
    return add(target, `${path}/file`);
  }
  // The subdirectory takes the image's owner and mode, while the volume itself stays closed to the host's other users.
  add(target, posix.join(path, subpath), fill?.from);
  if (use.tmpfs !== undefined) return;
  if (options.includes("nocopy")) {
    draft.notes.push(`unlike in Docker, the new volume at ${target} belongs to the container's user. Without nocopy, it gets the image's owner`);
  }
  // As in Docker, a local directory hides the image's files.
  if (kind !== "directory" && !options.includes("nocopy")) draft.addParameter(field, "annotation", `${COPY_IMAGE_ANNOTATION}=${target}`);
}

function addHostVolume(draft: Draft, { field, source, target, subpath, options, isReadOnly }: Mount, host: string): void {
  if (subpath !== undefined) field.refuse("a volume with a host cannot have a subpath", "Use a separate volume.");
  const [, , chosen] = draft.constraints.find(([attribute, operator]) => attribute === "hostname" && operator === "IS") ?? [];
  if (chosen === undefined) draft.constraints.push(["hostname", "IS", host]);
  else if (chosen !== host) field.refuse(`is on ${host}, but the service must run on ${chosen}`, "Choose one host for both.");
  draft.addParameter(field, "volume", `${draft.project.name}_${source}:${target}:${[isReadOnly ? "ro" : "rw", ...options].join(",")}`);
  draft.isExclusive ||= !isReadOnly;
}
