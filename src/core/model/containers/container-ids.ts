/** Container ids as single strings: the ancestors' ids come first, separated by periods (Mesos 13.2). */
import type { ContainerID } from "../../../wire/gen/mesos/v1/mesos.ts";
import { idError } from "../ids.ts";

/** The maximum length of a file name, minus space for suffixes. */
const MAX_CONTAINER_ID = 242;
/** Nesting is limited because each level is a running container. */
const MAX_NESTING = 32;

export function containerName({ value = "", parent }: ContainerID): string {
  return parent === undefined ? value : `${containerName(parent)}.${value}`;
}

export function containerIdOf(name: string): ContainerID {
  const end = name.lastIndexOf(".");
  return end < 0 ? { value: name } : { value: name.slice(end + 1), parent: containerIdOf(name.slice(0, end)) };
}

/** Returns the name of the parent container, or undefined for a top-level container. */
export function parentName(name: string): string | undefined {
  const end = name.lastIndexOf(".");
  return end < 0 ? undefined : name.slice(0, end);
}

/** Returns the reason why the id is invalid, or undefined if it is valid. */
export function containerIdError(id: ContainerID, depth = 1): string | undefined {
  const value = id.value ?? "";
  const error = idError(value);
  if (error !== undefined) return error;
  if (value.length > MAX_CONTAINER_ID) return `'ContainerID.value' is longer than ${MAX_CONTAINER_ID} characters`;
  if (/[. ]/.test(value)) return `'ContainerID.value' '${value}' contains invalid characters`;
  if (depth > MAX_NESTING) return `more than ${MAX_NESTING} levels of nested containers`;
  const above = id.parent && containerIdError(id.parent, depth + 1);
  return above && `'ContainerID.parent' is invalid: ${above}`;
}
