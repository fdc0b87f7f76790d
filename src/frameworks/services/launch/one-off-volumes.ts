/** Gives the definition of a one-off command its service's data, or placeholders for it. */
import { ABSENT_ENTRY, ABSENT_VOLUMES, MOUNT_UNREADABLE } from "../../../core/model/volumes/absent-volumes.ts";
import { shellQuote } from "../../../util/base/shell-quote.ts";
import { type App, type HostVolume, persistentVolumes, type SharedVolume, usesHostNetwork, type Volume } from "../definitions/app.ts";
import { isKeptMount } from "../definitions/image-volumes.ts";

/** The command's definition for each kind of access; machine/tasks/volume-access.ts chooses one. */
export interface VolumeVariants {
  /** Undefined if the instance uses a volume through its sandbox, which no other task can share. */
  readonly shared: App | undefined;
  readonly lent: App;
  /** The paths of the volumes cannot be written. */
  readonly none: App;
  /** They cannot be read either. */
  readonly absent: App;
}

type Mount = HostVolume | SharedVolume;

/** A directory of the sandbox. */
const PLACEHOLDERS = ".no-volumes";
/** Not even root can write through a link that leads below a file. */
const LINK_TO_NOTHING = 'ln -s /dev/null/no-volume "$path"';

/** `command` is the result of `oneOffAppOf`. */
export function volumeVariantsOf(service: App, command: App): VolumeVariants {
  const lent = { ...withVolumes(command, service.container!.volumes), ports: service.ports };
  return { shared: asGuest(service, command), lent, none: withPlaceholders(service, command), absent: withAbsentVolumes(service, command) };
}

function asGuest(service: App, command: App): App | undefined {
  const mounts = dataMountsOf(service).filter(({ containerPath }) => containerPath.startsWith("/"));
  const isMounted = (name: string): boolean => mounts.some((mount) => volumeNameOf(mount) === name);
  if (service.container!.docker === undefined || !volumeNamesOf(service).every(isMounted)) return undefined;
  const shared = mounts.map((mount): SharedVolume => {
    const { containerPath, mode, fillFrom } = mount;
    return { containerPath, mode, fillFrom, sharedPath: sourceOf(mount) };
  });
  return { ...withVolumes(command, [...command.container!.volumes, ...shared]), volumesFrom: service.volumesFrom ?? service.id };
}

/** A write to the path of a volume fails, so that no data vanishes with the command's sandbox. */
function withPlaceholders(service: App, command: App): App {
  const mounts = dataMountsOf(service);
  const names = volumeNamesOf(service);
  const volumes = [...command.container!.volumes, ...mounts.map((mount) => placeholderOf(mount, mounts))];
  if (service.container!.docker === undefined) return withBlockedNames(withVolumes(command, volumes), names);
  return withVolumes(command, [...volumes, ...names.map((name): HostVolume => ({ containerPath: name, hostPath: name, mode: "RO" }))]);
}

/** A read fails too, so that the missing data does not pass for an empty volume. */
function withAbsentVolumes(service: App, command: App): App {
  const mounts = dataMountsOf(service);
  const names = volumeNamesOf(service);
  const absentAt = (containerPath: string, position: number): HostVolume => ({
    containerPath,
    hostPath: `${ABSENT_VOLUMES}/${position}`,
    mode: "RO",
  });
  const placeholders = mounts.map((mount) => placeholderOf(mount, mounts));
  const volumes = [...command.container!.volumes, ...placeholders.map((each, at) => ("image" in each ? each : absentAt(each.containerPath, at)))];
  const hasImage = service.container!.docker !== undefined;
  const isContainer = hasImage || volumes.length > 0 || !usesHostNetwork(service);
  // A mount would hide a download, and without an image it would keep the task from writing its templates.
  const hasFiles = service.fetch.length > 0 || (!hasImage && service.templates?.some(({ path }) => path !== undefined) === true);
  if (!hasImage && (!isContainer || hasFiles)) return withUnreadableNames(withVolumes(command, volumes), names);
  const ofNames = names.map((name, at): HostVolume => ({ ...absentAt(name, mounts.length + at), ...(hasFiles && { hostPath: name }) }));
  return withVolumes(command, [...volumes, ...ofNames]);
}

/** It shows the files with which a new volume would begin, because the command's program may be among them. */
function placeholderOf(mount: Mount, all: readonly Mount[]): Volume {
  const { containerPath, fillFrom } = mount;
  const source = sourceOf(mount);
  if (fillFrom !== undefined) return { containerPath, image: fillFrom };
  const filled = all.find((other) => other.fillFrom !== undefined && source.startsWith(`${sourceOf(other)}/`));
  if (filled !== undefined) return { containerPath, image: filled.fillFrom!, imagePath: source.slice(sourceOf(filled).length) };
  return { containerPath, hostPath: `${PLACEHOLDERS}/${source}`, mode: "RO" };
}

/** The agent of a plain process may be unable to mount. The directory exists only if a template or a download has put a file into it. */
function withBlockedNames(command: App, names: readonly string[]): App {
  const prelude = forEachName(names, `if [ -d "$path" ]; then chmod -R a-w "$path"; else ${LINK_TO_NOTHING}; fi`);
  if (command.cmd !== undefined) return { ...command, cmd: prelude + command.cmd };
  return { ...command, args: ["/bin/sh", "-c", `${prelude}exec "$@"`, "sh", ...command.args!] };
}

/**
 * The process blocks the names itself:
 *
 *     it may mount                  an unreadable mount, in a mount namespace of its own
 *     it is not root                a directory without any permission
 *     it is root, but cannot mount  the link, which an archive would include without an error
 */
function withUnreadableNames(command: App, names: readonly string[]): App {
  const script = (block: string): string => {
    const inDirectory = `top=$path path=$path/${ABSENT_ENTRY} && chmod -R a-w "$top" && chmod u+w "$top" && ${block} && chmod a-w "$top"`;
    return `${forEachName(names, `if [ -d "$path" ]; then ${inDirectory}; else ${block}; fi`)}exec "$@"`;
  };
  const byMount = script(`mkdir "$path" && ${MOUNT_UNREADABLE} "$path"`);
  const withoutMount = script(`if [ "$(id -u)" = 0 ]; then ${LINK_TO_NOTHING}; else mkdir -m 0 "$path"; fi`);
  const unshare = "unshare --mount --propagation slave";
  const choice = `if ${unshare} ${MOUNT_UNREADABLE} . 2> /dev/null; then exec ${unshare} /bin/sh -c ${shellQuote(byMount)} sh "$@"; fi; ${withoutMount}`;
  const program = command.cmd === undefined ? command.args! : ["/bin/sh", "-c", command.cmd];
  return { ...command, cmd: undefined, args: ["/bin/sh", "-c", choice, "sh", ...program] };
}

/** Returns shell commands that run `block` with each name in `$path`, and exit if it fails. */
function forEachName(names: readonly string[], block: string): string {
  return `(for path in ${names.map((name) => shellQuote(`./${name}`)).join(" ")}; do ${block} || exit; done) || exit; `;
}

/** The mounts that `oneOffAppOf` leaves out. */
function dataMountsOf(service: App): Mount[] {
  const names = volumeNamesOf(service);
  return service.container!.volumes.filter((volume): volume is Mount =>
    "hostPath" in volume ? names.includes(volumeNameOf(volume)) : "sharedPath" in volume && isKeptMount(service, volume),
  );
}

function volumeNamesOf(service: App): string[] {
  return persistentVolumes(service).map(({ containerPath }) => containerPath);
}

function volumeNameOf(mount: Mount): string {
  return sourceOf(mount).split("/", 1)[0]!;
}

function sourceOf(mount: Mount): string {
  return "hostPath" in mount ? mount.hostPath : mount.sharedPath;
}

function withVolumes(command: App, volumes: readonly Volume[]): App {
  return { ...command, container: { ...command.container!, volumes } };
}
