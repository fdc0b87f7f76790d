/** Readers for the values that several keys of a Compose file share. */
import { parseDockerSize } from "../../core/model/containers/docker-values.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { parseDuration } from "../../util/base/units.ts";

export function readText(field: Field): string {
  return field.string(limits.definitionBytes);
}

export function readSeconds(field: Field): number {
  return (parseDuration(field.string()) ?? field.refuse("is not a duration", "Write it with a unit, such as 30s or 1m30s.")) / 1_000;
}

export function readMebibytes(field: Field): number {
  const bytes = parseDockerSize(field.string());
  if (bytes !== undefined && (bytes === 0 || bytes >= 2 ** 20)) return Math.ceil(bytes / 2 ** 20);
  return field.refuse("is not a size of at least 1m", "Write it with a unit, such as 512m or 2g.");
}

export function readCount(field: Field): number {
  return field.integer({ max: 1_000_000 });
}

/** The part of an id for a Compose name, which may have capitals, accents, dots and underscores. */
export function idPartOf(name: string): string {
  return name
    .normalize("NFD")
    .replaceAll(/\p{M}/gu, "")
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, "-")
    .replaceAll(/^-|-$/g, "");
}
