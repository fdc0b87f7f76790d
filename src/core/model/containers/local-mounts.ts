/**
 * Annotations that make the mounts of a Compose service behave like those of Docker. A definition without them keeps the behaviour of
 * release 0.4.0, whose agents ignore them.
 */
import type { Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";
import { parameterValues } from "./container-requests.ts";
import type { FileAccess } from "./docker-annotations.ts";
import { splitAssignment } from "./docker-values.ts";

/** The value is the target of an anonymous volume, or of the mount directly around some. Those volumes are not hidden by that mount. */
export const NESTED_VOLUMES_ANNOTATION = "mesarch.nested_volumes";

/**
 * The value is `MODE:UID:GID:PATH`, for the top of an image volume, a filled directory or a tmpfs, or for a directory in that tmpfs.
 * Such a tmpfs is read-only. With ids, the files of the image keep their owners.
 */
export const MOUNT_ACCESS_ANNOTATION = "mesarch.mount_access";

/** The value is a `FillUpdates` as JSON. The filled directory follows changes of its image (24.9). */
export const FILL_UPDATES_ANNOTATION = "mesarch.fill_updates";

/** Ends the tag of an image whose changes are applied although a container has written to the directory. It needs `overwriteAtMs`. */
export const OVERWRITE_SUFFIX = "-overwrite";

/** A directory with more entries is filled, but not updated. */
export const MAX_UPDATED_ENTRIES = 200_000;

export interface FillUpdates {
  readonly target: string;
  /** Distinguishes the services that share the directory. */
  readonly service: string;
  /** Relative paths of directories inside it that are updated separately. */
  readonly except: readonly string[];
  /**
   * When a user last gave `--overwrite`, by that user's clock. The agent honours each value once. Later definitions repeat it, so that an
   * `apply` without changes replaces no instance.
   */
  readonly overwriteAtMs?: number | undefined;
}

/** The changes of an image that its directory did not get. */
export interface LeftOutEdits {
  readonly target: string;
  /** The first few paths, relative to the directory. */
  readonly names: readonly string[];
  readonly count: number;
  /** An earlier release has filled the directory, so `names` also has the files that only a container has changed. */
  readonly includesWrites?: boolean | undefined;
  /** Set if the cause is not that a container has written to the directory. */
  readonly error?: string | undefined;
}

export function annotationValues(parameters: readonly Parameter[] | undefined, name: string): string[] {
  const assignments = parameterValues(parameters, "annotation").map(splitAssignment);
  return assignments.flatMap(([key, value = ""]) => (key === name ? [value] : []));
}

export function hasMountAnnotations(parameters: readonly Parameter[] | undefined): boolean {
  return [NESTED_VOLUMES_ANNOTATION, MOUNT_ACCESS_ANNOTATION, FILL_UPDATES_ANNOTATION].some((name) => annotationValues(parameters, name).length > 0);
}

export function mountAccessAnnotation({ path, mode, uid, gid }: FileAccess): string {
  return `${MOUNT_ACCESS_ANNOTATION}=${[mode, uid, gid, path].join(":")}`;
}

/** The mode may have the sticky and the set-group-ID bit. */
export function parseMountAccess(value: string): FileAccess | undefined {
  const [prefix, mode = "", ...ids] = /^([0-3]?[0-7]{3}):(\d{0,9}):(\d{0,9}):(?=\/)/.exec(value) ?? [];
  const [uid, gid] = ids.map((id) => (id === "" ? undefined : Number(id)));
  return prefix === undefined || value.includes("\0") ? undefined : { path: normalized(value.slice(prefix.length)), mode, uid, gid };
}

/** `path` is absolute. The result has no empty parts, and no `.` or `..`. */
function normalized(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

export function parseFillUpdates(value: string): FillUpdates | undefined {
  try {
    const { target, service, except = [], overwriteAtMs } = JSON.parse(value) as Record<string, unknown>;
    const isValid = Array.isArray(except) && [target, service, ...(except as unknown[])].every((text) => typeof text === "string");
    return isValid ? ({ target, service, except, ...(Number.isSafeInteger(overwriteAtMs) && { overwriteAtMs }) } as FillUpdates) : undefined;
  } catch {
    return undefined;
  }
}

export function isOverwriting(reference: string): boolean {
  return reference.includes(`${OVERWRITE_SUFFIX}@`);
}

/** Returns the innermost of the targets that is `path` or contains it. All paths are absolute and normalized. */
export function enclosingMount(path: string, targets: ReadonlySet<string>): string | undefined {
  for (let current = path; current.length > 1; current = current.slice(0, current.lastIndexOf("/"))) if (targets.has(current)) return current;
  return undefined;
}

/** Whether an anonymous volume is mounted over one of the other mounts. `nested` has the values of `NESTED_VOLUMES_ANNOTATION`. */
export function isNestedVolume(path: string, targets: ReadonlySet<string>, nested: readonly string[]): boolean {
  const outer = enclosingMount(path, targets);
  return outer !== undefined && outer !== path && (nested.includes(path) || nested.includes(outer));
}
