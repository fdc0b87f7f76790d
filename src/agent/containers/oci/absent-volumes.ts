/**
 * Makes the mounts of absent volumes unreadable, also for root, so that no empty archive passes for a backup.
 *
 *     the mount                                         the container sees
 *     has files, as from the image                      those files
 *     contains the working directory or another mount   a directory with an unreadable entry
 *     otherwise                                         an unreadable directory
 *
 * The runtime cannot bind an unreadable directory. So a hook covers the source afterwards, and that mount propagates into the container.
 */
import { join, resolve } from "node:path";
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import { ABSENT_ENTRY, ABSENT_VOLUMES, MOUNT_UNREADABLE } from "../../../core/model/volumes/absent-volumes.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { quote } from "../monitor/launch-script.ts";
import type { Hook } from "./configuration.ts";

export interface BlockedVolumes {
  readonly volumes: RunVolume[];
  /** Shell commands. They must run after the image's files have been copied, and before mount points are created. */
  readonly lines: string[];
  readonly hooks: Hook[];
}

/** Only root can write to the tmpfs, so no task can replace the entry with a link. */
const ADD_ENTRY = `mount -t tmpfs -o mode=755,size=64k absent "$source" && mount --make-shared "$source" &&
  mkdir "$source/${ABSENT_ENTRY}" && ${MOUNT_UNREADABLE} "$source/${ABSENT_ENTRY}"`;
const COVER = `for source; do [ ! -d "$source/${ABSENT_ENTRY}" ] || ${MOUNT_UNREADABLE} "$source" || exit; done`;

/**
 * @param prepared the container's volumes, with their sources on the host.
 * @param others its other mounts.
 */
export function blockAbsentVolumes(container: RunContainer, prepared: readonly RunVolume[], others: readonly RunVolume[]): BlockedVolumes {
  const absent = new Set(prepared.filter((_, at) => isAbsent(container.volumes[at]!)));
  const pathOf = ({ target }: RunVolume): string => join(resolve(container.sandbox, target), "/");
  const isEntered = (volume: RunVolume): boolean =>
    join(container.workingDirectory, "/").startsWith(pathOf(volume)) ||
    [...prepared, ...others].some((other) => other !== volume && pathOf(other).startsWith(pathOf(volume)));
  const covered = [...absent].filter((volume) => !isEntered(volume)).map(({ source }) => source);
  return {
    volumes: prepared.map((volume) => (absent.has(volume) ? { ...volume, followsHost: true } : volume)),
    lines: [...absent].map(({ source }) => `(source=${quote(source)}; [ -n "$(ls -A "$source")" ] || { ${ADD_ENTRY}; })`),
    hooks: covered.length === 0 ? [] : [{ path: "/bin/sh", args: ["sh", "-c", COVER, "sh", ...covered], env: [`PATH=${SYSTEM_PATH}`] }],
  };
}

function isAbsent({ source, within }: RunVolume): boolean {
  return within === undefined && source.startsWith(`${ABSENT_VOLUMES}/`);
}
