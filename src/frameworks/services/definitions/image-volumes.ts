/**
 * Adds the mounts that keep the data of an image's `VOLUME`s to a definition. They are ordinary mounts of a persistent volume, so every
 * release of the agent and of the framework treats them like any other data.
 *
 * For `/var/lib/mysql`, the mount's source is `VOLUME/image/%2Fvar%2Flib%2Fmysql`. VOLUME is the service's first writable persistent
 * volume, because the list of those cannot change. A service that has none gets one. A guest gets none, and uses
 * `VOLUME/guests/ID/image/…` in a volume of its holder.
 */
import { parameterValues } from "../../../core/model/containers/container-requests.ts";
import { DEFAULT_VOLUME_MIB } from "../../../core/model/volumes/default-volumes.ts";
import { COPY_IMAGE_ANNOTATION } from "../../../core/model/containers/docker-annotations.ts";
import { MOUNT_PARAMETERS, parseMountParameter } from "../../../core/model/containers/docker-mounts.ts";
import { type App, type Image, isStep, type PersistentVolume, persistentVolumes, type Volume } from "./app.ts";

const ADDED_VOLUME = "image-volumes";
const NAMED_DIRECTORY = `${ADDED_VOLUME}/named/`;
/** Starts the annotation that records which named volume continues with the data of an image's path. Agents ignore it. */
const CONTINUED_PREFIX = "mesarch.continued_volume=";

interface VolumeChoice {
  readonly minimumSize?: number;
  /** For a guest: the name of a writable volume of its holder. */
  readonly holderVolume?: string | undefined;
}

/** Whether the service asks for such mounts, and nothing in its definition rules out a persistent volume. */
export function wantsImageVolumes(app: App): boolean {
  const mayReserve = app.role !== "*" && app.acceptedResourceRoles?.includes("*") !== false;
  if (app.autoscale !== undefined) return false;
  return typeof app.imageVolumes === "object" && (mayReserve || app.volumesFrom !== undefined) && canHaveMounts(app);
}

/** The paths whose data is kept. */
export function keptImagePaths(app: App): string[] {
  return keptMountsOf(app).map(({ containerPath }) => containerPath);
}

/** The result is the same in whichever order paths were added. A path at which the service mounts something itself is left out. */
export function withImageVolumes(app: App, paths: readonly string[], { minimumSize = 0, holderVolume }: VolumeChoice = {}): App {
  const container = app.container!;
  const own = container.volumes.filter((volume) => !isKeptMount(app, volume));
  const existing = persistentVolumes(app).find(({ mode }) => mode === "RW");
  const name = existing?.containerPath ?? ADDED_VOLUME;
  const size = Math.max(minimumSize, (app.imageVolumes || {}).size ?? existing?.persistent.size ?? DEFAULT_VOLUME_MIB);
  const added: PersistentVolume[] =
    name === ADDED_VOLUME && holderVolume === undefined ? [{ containerPath: name, mode: "RW", persistent: { type: "root", size } }] : [];
  const kept = [...new Set([...keptImagePaths(app), ...paths]).difference(mountPointsOf(own, container.docker!))].sort();
  const mounts = kept.map((path): Volume => {
    const source = holderVolume === undefined ? { hostPath: name + directoryOf(path) } : { sharedPath: holderVolume + guestDirectoryOf(app, path) };
    return { containerPath: path, ...source, mode: "RW" };
  });
  const annotations = new Set(kept.map(copyAnnotation));
  const others = container.docker!.parameters.filter(({ value }) => !annotations.has(value));
  const parameters = [...others, ...Array.from(annotations, (value) => ({ key: "annotation", value }))];
  const volumes = [...own.filter(({ containerPath }) => containerPath !== ADDED_VOLUME), ...added, ...mounts];
  return {
    ...app,
    container: { ...container, volumes, docker: { ...container.docker!, parameters } },
    upgradeStrategy: { ...app.upgradeStrategy, maximumOverCapacity: 0, ...(app.upgradeStrategy.maxSurge !== undefined && { maxSurge: 0 }) },
    unreachableStrategy: "disabled",
  };
}

/** The user's files do not have the mounts, so each new definition inherits them from the `current` one. */
export function inheritImageVolumes(app: App, current: App): App {
  const added = addedVolumeOf(current);
  const paths = keptImagePaths(current);
  if ((added === undefined && paths.length === 0) || app.imageVolumes === false || !canHaveMounts(app)) return app;
  if (app.volumesFrom !== current.volumesFrom) return app;
  if (added === undefined) return withImageVolumes(app, paths, { holderVolume: holderVolumeOf(current) });
  const namedSize = persistentVolumes(app).reduce((sum, { persistent }) => sum + persistent.size, 0);
  return withImageVolumes(storedInAddedVolume(app, paths), paths, { minimumSize: Math.max(added.persistent.size, namedSize) });
}

/**
 * A service cannot get further persistent volumes, so those that are named later become directories of the added one. A mount at one of
 * the kept `paths` continues with the data there. A volume without a mount is used through the sandbox, and cannot be moved.
 */
function storedInAddedVolume(app: App, paths: readonly string[]): App {
  const { volumes } = app.container!;
  const sourceOf = (volume: Volume): string | undefined => ("hostPath" in volume ? volume.hostPath.split("/", 1)[0] : undefined);
  const mounted = new Set(volumes.map(sourceOf));
  const movable = persistentVolumes(app).filter(({ containerPath, persistent }) => persistent.type === "root" && mounted.has(containerPath));
  const names = new Set(movable.map(({ containerPath }) => containerPath).filter((name) => name !== ADDED_VOLUME));
  const isNamed = (volume: Volume): volume is Volume & { hostPath: string } => "hostPath" in volume && names.has(sourceOf(volume)!);
  const continued = volumes.filter(isNamed).filter(({ containerPath }) => paths.includes(containerPath));
  const moved = volumes.flatMap((volume): Volume[] => {
    if ("persistent" in volume) return names.has(volume.containerPath) ? [] : [volume];
    if (!isNamed(volume)) return [volume];
    if (continued.includes(volume)) return [];
    const parent = continued.find(({ hostPath }) => `${volume.hostPath}/`.startsWith(`${hostPath}/`));
    return [{ ...volume, hostPath: pathInAddedVolume(volume.hostPath, parent && [parent.hostPath, parent.containerPath]) }];
  });
  const docker = app.container!.docker!;
  const notes = continued.map(({ hostPath, containerPath }) => ({ key: "annotation", value: `${CONTINUED_PREFIX}${hostPath} at ${containerPath}` }));
  return { ...app, container: { ...app.container!, volumes: moved, docker: { ...docker, parameters: [...docker.parameters, ...notes] } } };
}

/** Where `storedInAddedVolume` puts a source. `continued` is the source and the target of a mount that contains it, at one of the kept paths. */
export function pathInAddedVolume(source: string, continued: readonly [source: string, target: string] | undefined): string {
  return continued === undefined ? NAMED_DIRECTORY + source : ADDED_VOLUME + directoryOf(continued[1]) + source.slice(continued[0].length);
}

/** Describes the named volumes that are stored in the added one. A definition that lacks one of the entries leaves that data behind. */
export function storedNamesOf({ container }: App): Set<string> {
  const after = (prefix: string, texts: readonly string[]): string[] =>
    texts.filter((text) => text.startsWith(prefix)).map((text) => text.slice(prefix.length));
  const sources = container?.volumes.flatMap((volume) => ("hostPath" in volume ? [volume.hostPath] : [])) ?? [];
  const names = after(NAMED_DIRECTORY, sources).map((path) => path.split("/", 1)[0]!);
  return new Set([...names, ...after(CONTINUED_PREFIX, parameterValues(container?.docker?.parameters ?? [], "annotation"))]);
}

/** The paths whose data `before` keeps, and at which `after` mounts nothing. */
export function unmountedImagePaths(before: App, after: App): string[] {
  return unmountedPaths(after, keptImagePaths(before));
}

export function unmountedPaths({ container }: App, paths: readonly string[]): string[] {
  // Without an image, there are no such paths.
  if (container?.docker === undefined) return [];
  return [...new Set(paths).difference(mountPointsOf(container.volumes, container.docker))];
}

/** The persistent volume that the service has only for its image's paths. */
export function addedVolumeOf(app: App): PersistentVolume | undefined {
  return app.imageVolumes === false ? undefined : persistentVolumes(app).find(({ containerPath }) => containerPath === ADDED_VOLUME);
}

export function canHaveMounts(app: App): boolean {
  return app.container?.docker !== undefined && app.everyHost !== true && !isStep(app);
}

function directoryOf(path: string): string {
  return `/image/${encodeURIComponent(path.toWellFormed())}`;
}

function guestDirectoryOf({ id }: App, path: string): string {
  return `/guests${id}${directoryOf(path)}`;
}

/** The volume of its holder in which a guest keeps such data already. */
export function holderVolumeOf(app: App): string | undefined {
  const mount = keptMountsOf(app).find((volume) => "sharedPath" in volume);
  return mount?.sharedPath.split("/", 1)[0];
}

function keptMountsOf(app: App): Volume[] {
  return app.container?.volumes.filter((volume) => isKeptMount(app, volume)) ?? [];
}

export function isKeptMount(app: App, volume: Volume): boolean {
  if ("sharedPath" in volume) return volume.sharedPath === volume.sharedPath.split("/", 1)[0] + guestDirectoryOf(app, volume.containerPath);
  return "hostPath" in volume && volume.hostPath === volume.hostPath.split("/", 1)[0] + directoryOf(volume.containerPath);
}

function copyAnnotation(path: string): string {
  return `${COPY_IMAGE_ANNOTATION}=${path}`;
}

function mountPointsOf(own: readonly Volume[], { parameters }: Image): Set<string> {
  const mounts = MOUNT_PARAMETERS.flatMap((name) => parameterValues(parameters, name).map((value) => parseMountParameter(name, value)));
  const targets = mounts.flatMap((mount) => (mount.ok && mount.value.kind !== "anonymous" ? [mount.value.target] : []));
  return new Set([...own.map(({ containerPath }) => containerPath), ...targets]);
}
