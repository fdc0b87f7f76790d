/** Compares two definitions of a service. */
import type { FieldChange } from "../../../core/model/redaction/output.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import type { App } from "./app.ts";
import { leaseSecondsOf, needsSnapshots } from "./durability.ts";
import { maskWithout } from "./fields.ts";
import { writeApp } from "./write-app.ts";

export type { FieldChange };

export function differences(from: App, to: App): FieldChange[] {
  return compare("", writeApp(from), writeApp(to));
}

function compare(field: string, from: unknown, to: unknown): FieldChange[] {
  if (sameContent(from, to)) return [];
  if (Array.isArray(from) && Array.isArray(to) && from.length === to.length)
    return from.flatMap((each, index) => compare(`${field}[${index}]`, each, to[index]));
  if (!isObject(from) || !isObject(to)) return [{ field, from, to }];
  const [before, after] = [new Map(Object.entries(from)), new Map(Object.entries(to))];
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((key) =>
    compare(field === "" ? key : `${field}.${key}`, before.get(key), after.get(key)),
  );
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const NO_SCHEDULER_FIELDS = maskWithout("restarts");

/**
 * Whether running instances must be replaced. Of a release step, only the command counts. Release 0.3.0 translated Compose files without
 * `imageHealthCheck`, so adding that field waits for the next restart. Of `durability`, only snapshots and the lease count.
 */
export function needsRestart(from: App, to: App): boolean {
  if (needsSnapshots(from) !== needsSnapshots(to) || leaseSecondsOf(from) !== leaseSecondsOf(to)) return true;
  const [before, after] = [from, to].map(({ releaseStep, ...app }) => ({
    ...app,
    ...NO_SCHEDULER_FIELDS,
    ...(from.imageHealthCheck === undefined && { imageHealthCheck: undefined }),
    releaseStep: releaseStep && { cmd: releaseStep.cmd, args: releaseStep.args },
  }));
  return !sameContent(before, after);
}
