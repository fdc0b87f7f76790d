/** Values of the Docker parameter `annotation` that say what a ContainerInfo cannot. Agents of earlier releases ignore them. */

/** The value is the mount point of a volume from the sandbox. If that volume is empty, it gets the image's files at this path. */
export const COPY_IMAGE_ANNOTATION = "mesarch.copy_image";

/** The value is `MODE:UID:GID:PATH`, for the secret that is mounted at PATH. MODE is octal, and the ids may be empty. */
export const FILE_ACCESS_ANNOTATION = "mesarch.file_access";

/** Without a `ulimit` for open files, the container's soft limit is as high as the agent's hard one. */
export const RAISE_OPEN_FILES_ANNOTATION = "mesarch.raise_open_file_limit";

/** The container's output goes to /dev/null. `log-driver=none` has no such effect, because Mesos writes its logs with any driver. */
export const DISCARD_OUTPUT_ANNOTATION = "mesarch.discard_output";

/** The ids default to those of the container's user. */
export interface FileAccess {
  readonly path: string;
  readonly mode: string;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

export function fileAccessAnnotation({ path, mode, uid, gid }: FileAccess): string {
  return `${FILE_ACCESS_ANNOTATION}=${[mode, uid, gid, path].join(":")}`;
}

export function parseFileAccess(value: string): FileAccess | undefined {
  const [prefix, mode = "", ...ids] = /^0?([0-7]{3}):(\d{0,9}):(\d{0,9}):/.exec(value) ?? [];
  const [uid, gid] = ids.map((id) => (id === "" ? undefined : Number(id)));
  return prefix === undefined ? undefined : { path: value.slice(prefix.length), mode, uid, gid };
}
