/**
 * Docker parameters for volumes that take files from another image. They are not annotations, because an agent that does not know them
 * must refuse the task. The value of each is the JSON array `[MOUNT_POINT, ARGUMENT]`.
 */
import type { Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";
import { parameterValues } from "../containers/container-requests.ts";

/** The argument is the file or directory that an image volume shows. */
export const IMAGE_PATH_PARAMETER = "mesarch-image-path";
/** The argument is the image whose files a directory of a persistent volume gets while it is new. */
export const FILL_FROM_PARAMETER = "mesarch-fill-from";

export function mountParameter(key: string, target: string, argument: string): { key: string; value: string } {
  return { key, value: JSON.stringify([target, argument]) };
}

export function parseMountArgument(value: string): [target: string, argument: string] | undefined {
  try {
    const parsed: unknown = JSON.parse(value);
    const isText = (part: unknown): boolean => typeof part === "string" && part !== "" && !part.includes("\0");
    return Array.isArray(parsed) && parsed.length === 2 && parsed.every(isText) ? (parsed as [string, string]) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the arguments of one of these parameters by mount point. */
export function mountArguments(parameters: readonly Parameter[] | undefined, key: string): Map<string, string> {
  const pairs = parameterValues(parameters, key).map(parseMountArgument);
  return new Map(pairs.filter((pair) => pair !== undefined));
}
