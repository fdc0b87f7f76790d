/** Reads `canary`, and refuses it where two versions cannot share the requests. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, type Canary, isStateful, isStep } from "./app.ts";
import { limits } from "./limits.ts";
import { SECONDS } from "./read-values.ts";

const DEFAULT_MAX_ERROR_RATE = 0.02;
const FIELDS_REMEDY = "Use instances, seconds or maxErrorRate.";

/** `false` lets a partial update, or a Compose file that overrides another, remove the field. */
export function readCanary(field: Field | undefined): Canary | undefined {
  if (field === undefined || (field.node.kind === "scalar" && field.node.value === false)) return undefined;
  if (field.node.kind !== "object") field.refuse("must be an object", "Write canary: { instances: 1, seconds: 300, maxErrorRate: 0.02 }.");
  return field.object((fields) => {
    const canary = {
      instances: fields.get("instances")?.integer({ min: 1, max: limits.instances }) ?? 1,
      seconds: fields.get("seconds")?.number({ ...SECONDS, min: 1 }),
      maxErrorRate: fields.get("maxErrorRate")?.number({ max: 1 }) ?? DEFAULT_MAX_ERROR_RATE,
    };
    // A misspelled limit would change which releases pass, with only a warning.
    for (const name of fields.unknownNames()) fields.get(name)?.refuse("is not a field of canary", FIELDS_REMEDY);
    if (canary.maxErrorRate === 1) fields.require("maxErrorRate").advise("is 1, which lets all requests fail", "For 1 %, write 0.01.");
    return canary;
  });
}

export function checkCanary(fields: Fields, app: App): void {
  if (app.canary === undefined) return;
  const refuse = (what: string): never => fields.require("canary").refuse(`cannot be used ${what}`, "Remove it.");
  if (isStateful(app) || app.volumesFrom !== undefined) refuse("with persistent volumes, because a rollback would not undo the canary's writes");
  if (app.everyHost === true) refuse("for a service that runs on every host");
  if (app.primaryCheck !== undefined) refuse("with primaryCheck, which sends all requests to one instance");
  if (isStep(app)) refuse("for a release step, which runs once");
}
