/** Gives the definition of a one-off command its service's data, or read-only placeholders for it. */
import { type App, type HostVolume, persistentVolumes, type SharedVolume, type Volume } from "../definitions/app.ts";
import { isKeptMount } from "../definitions/image-volumes.ts";

/** The command's definition for each kind of access; machine/tasks/volume-access.ts chooses one. */
export interface VolumeVariants {
  /** Undefined if the instance uses a volume through its sandbox, which no other task can share. */
  readonly shared: App | undefined;
  readonly lent: App;
  readonly none: App;
}

type Mount = HostVolume | SharedVolume;

/** A directory of the sandbox. */
const PLACEHOLDERS = ".no-volumes";

/** `command` is the result of `oneOffAppOf`. */
export function volumeVariantsOf(service: App, command: App): VolumeVariants {
  const lent = { ...withVolumes(command, service.container!.volumes), ports: service.ports };
  return { shared: asGuest(service, command), lent, none: withPlaceholders(service, command) };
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

/** It shows the files with which a new volume would begin, because the command's program may be among them. */
function placeholderOf(mount: Mount, all: readonly Mount[]): Volume {
  const { containerPath, fillFrom } = mount;
  const source = sourceOf(mount);
  if (fillFrom !== undefined) return { containerPath, image: fillFrom };
  const filled = all.find((other) => other.fillFrom !== undefined && source.startsWith(`${sourceOf(other)}/`));
  if (filled !== undefined) return { containerPath, image: filled.fillFrom!, imagePath: source.slice(sourceOf(filled).length) };
  return { containerPath, hostPath: `${PLACEHOLDERS}/${source}`, mode: "RO" };
}

/**
 * The agent of a plain process may be unable to mount. Not even root can write through a link that leads below a file.
 * The directory exists only if a template or a download has put a file into it.
 */
function withBlockedNames(command: App, names: readonly string[]): App {
  const paths = names.map((name) => `'./${name.replaceAll("'", String.raw`'\''`)}'`).join(" ");
  const block = 'if [ -d "$path" ]; then chmod -R a-w "$path"; else ln -s /dev/null/no-volume "$path"; fi';
  const prelude = `(for path in ${paths}; do ${block} || exit; done) || exit; `;
  if (command.cmd !== undefined) return { ...command, cmd: prelude + command.cmd };
  return { ...command, args: ["/bin/sh", "-c", `${prelude}exec "$@"`, "sh", ...command.args!] };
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
