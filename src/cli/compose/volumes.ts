/** Reads the `volumes` of a service. */
import { posix } from "node:path";
import { COPY_IMAGE_ANNOTATION } from "../../core/model/docker-annotations.ts";
import type { Draft } from "./draft.ts";
import { addLocalFiles } from "./files.ts";
import { type Mount, readMount } from "./mount.ts";
import type { Keys } from "./report.ts";
import { readMebibytes } from "./values.ts";

const DEFAULT_SIZE_MIB = 1_024;

interface VolumeSettings {
  readonly size?: number | undefined;
  /** The volume is a directory of this agent, which all instances of all its services share. */
  readonly host?: string | undefined;
  readonly perInstance?: boolean | undefined;
}

export function readVolumes(draft: Draft): void {
  const { report } = draft.project;
  const mounts = draft.keys.list("volumes", (entry) => readMount(entry, report));
  const lastByTarget = [...new Map(mounts.map((mount) => [mount.target, mount])).values()];
  // The order of a service's persistent volumes cannot change, so it must not depend on their order in the file.
  for (const mount of lastByTarget.sort((a, b) => Number(a.source > b.source) - Number(a.source < b.source))) {
    report.attempt(() => addMount(draft, mount));
  }
}

function addMount(draft: Draft, mount: Mount): void {
  const { field, type, source, target, options, isReadOnly } = mount;
  if (type === "tmpfs") draft.addParameter(field, "mount", ["type=tmpfs", `target=${target}`, ...options, `readonly=${isReadOnly}`].join(","));
  else if (type === "volume" && source !== "") addNamedVolume(draft, mount);
  else if (type === "volume") {
    draft.addParameter(field, "volume", target);
    if (draft.kind === "replicated" && draft.replicas === 1) return;
    draft.project.report.warn(field, "an anonymous volume is emptied at each restart", "To keep its data, use a named volume.");
  } else if (source.startsWith("/")) addHostPath(draft, mount);
  else addLocalFiles(draft, mount);
}

function addHostPath(draft: Draft, { field, source, target, options, isReadOnly }: Mount): void {
  if (source.endsWith("/docker.sock"))
    field.refuse("the agents have no Docker engine", "Remove the mount. Instead of a proxy, use x-mesarch.routes.");
  draft.addParameter(field, "volume", `${source}:${target}:${[isReadOnly ? "ro" : "rw", ...options].join(",")}`);
  draft.isExclusive ||= !isReadOnly;
  const isPlaced = draft.kind === "global" || draft.constraints.some(([, operator]) => operator === "IS");
  if (isPlaced || source === "/etc/localtime" || source === "/etc/timezone") return;
  const remedy = "Use a named volume for data, a relative path for a local file, or choose the host in deploy.placement.";
  draft.project.report.warn(field, `${source} is a path on whichever host runs the instance`, remedy);
}

function addNamedVolume(draft: Draft, mount: Mount): void {
  const { field, source, target, subpath, options, isReadOnly } = mount;
  if (!/^[\w.-]{1,200}$/.test(source)) field.refuse(`${source} is not a valid volume name`, "Begin a local path with ./.");
  const settings = draft.project.report.object(draft.declared("volumes", field, source), readSettings);
  if (settings.host !== undefined) return addSharedVolume(draft, mount, settings.host);
  checkUnshared(draft, mount, settings);
  const containerPath = `volume-${source}`;
  if (!draft.volumes.some((volume) => volume.containerPath === containerPath)) {
    draft.volumes.push({ containerPath, mode: "RW", persistent: { type: "root", size: settings.size ?? DEFAULT_SIZE_MIB } });
    if (settings.size === undefined) draft.notes.push(`default for volumes.${source}.x-mesarch.size: ${DEFAULT_SIZE_MIB} MiB`);
  }
  // The subdirectory takes the image's owner and mode, while the volume itself stays closed to the host's other users.
  draft.volumes.push({ containerPath: target, hostPath: posix.join(containerPath, "data", subpath ?? ""), mode: isReadOnly ? "RO" : "RW" });
  if (!options.includes("nocopy")) draft.addParameter(field, "annotation", `${COPY_IMAGE_ANNOTATION}=${target}`);
}

function readSettings(keys: Keys): VolumeSettings {
  const mountIt = "Mount the storage on the agents, and use its absolute path.";
  keys.read("driver", (field) => field.string() === "local" || field.refuse("only the driver local is supported", mountIt));
  keys.unsupported("driver_opts", mountIt);
  keys.read("external", (field) => {
    if (field.node.kind === "object" || field.boolean())
      field.refuse("the cluster has no volumes of Docker", "Remove it to start with an empty volume.");
  });
  keys.withoutEffect("name", "A volume belongs to its project.");
  keys.ignore("labels");
  const settings = keys.object("x-mesarch", (own) => {
    const host = own.read("host", (field) => (field.isEmpty ? field.refuse("is empty", "Name a host of mesarch agent list.") : field.string()));
    if (host !== undefined) for (const key of ["size", "perInstance"]) own.get(key)?.refuse("cannot be combined with host", "Remove one of them.");
    return { host, size: own.read("size", readMebibytes), perInstance: own.flag("perInstance") };
  });
  return settings ?? {};
}

function checkUnshared({ name, kind, replicas, project }: Draft, { field, source }: Mount, { perInstance }: VolumeSettings): void {
  const shareIt = `To share it on one host, add x-mesarch: { host: NAME } to volumes.${source}.`;
  if (kind === "global") field.refuse("a global service cannot have a named volume", "Use an absolute path on the hosts.");
  if (kind === "step") field.refuse("a release step cannot have a volume of its own", `${shareIt} Or remove the mount.`);
  if (perInstance === true) return;
  const first = project.volumeUsers.get(source) ?? name;
  project.volumeUsers.set(source, first);
  if (first === name && replicas <= 1) return;
  const users = first === name ? `${replicas} replicas` : `${first} and ${name}`;
  field.refuse(`${users} share the volume ${source}, but may run on different hosts`, `${shareIt} For separate copies, use { perInstance: true }.`);
}

function addSharedVolume(draft: Draft, { field, source, target, subpath, options, isReadOnly }: Mount, host: string): void {
  if (subpath !== undefined) field.refuse("a volume with a host cannot have a subpath", "Use a separate volume.");
  const [, , chosen] = draft.constraints.find(([attribute, operator]) => attribute === "hostname" && operator === "IS") ?? [];
  if (chosen === undefined) draft.constraints.push(["hostname", "IS", host]);
  else if (chosen !== host) field.refuse(`is on ${host}, but the service must run on ${chosen}`, "Choose one host for both.");
  draft.addParameter(field, "volume", `${draft.project.name}_${source}:${target}:${[isReadOnly ? "ro" : "rw", ...options].join(",")}`);
  draft.isExclusive ||= !isReadOnly;
}
