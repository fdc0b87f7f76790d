/** Finds and replaces the images in definitions as a file has them, before the framework has read them. */
import { posix } from "node:path";

export interface ImageUse {
  /** The absolute id of the service. */
  readonly service: string;
  readonly reference: string;
  /** The image fills a volume once. */
  readonly isFill: boolean;
}

type JsonObject = Readonly<Record<string, unknown>>;

const NESTED = ["app", "apps", "groups"];

export function imageUses(document: unknown): ImageUse[] {
  const uses: ImageUse[] = [];
  replaceImages(document, (use) => void uses.push(use));
  return uses;
}

/** Returns a copy. A reference stays if `replace` returns undefined. Malformed parts stay too, for the framework to report. */
export function replaceImages<T>(document: T, replace: (use: ImageUse) => string | undefined, group: string = "/"): T {
  if (Array.isArray(document)) return document.map((each: unknown) => replaceImages(each, replace, group)) as T;
  if (!isObject(document)) return document;
  const service = typeof document["id"] === "string" ? posix.resolve(group, document["id"]) : group;
  const replaceIn = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.map(replaceIn);
    return mapValues(part, (key, value) => {
      if (key === "docker" || key === "volumes") return replaceIn(value);
      if (typeof value !== "string" || (key !== "image" && key !== "fillFrom")) return value;
      return replace({ service, reference: value, isFill: key === "fillFrom" }) ?? value;
    });
  };
  return mapValues(document, (key, value) => {
    if (key === "container") return replaceIn(value);
    return NESTED.includes(key) ? replaceImages(value, replace, service) : value;
  }) as T;
}

function mapValues(part: unknown, map: (key: string, value: unknown) => unknown): unknown {
  return isObject(part) ? Object.fromEntries(Object.entries(part).map(([key, value]) => [key, map(key, value)])) : part;
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null;
}
