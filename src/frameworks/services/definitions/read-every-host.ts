/** The rules for the definition of a service that runs on every host. */
import { type Constraint, describeConstraint, isHostField } from "../../common/constraints.ts";
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, isStateful } from "./app.ts";
import { limits } from "./limits.ts";

/** By default, an update takes a tenth of the hosts at a time, and at least one. */
const DEFAULT_HEALTH_CAPACITY = 0.9;

export function readHostUpgradeStrategy(field: Field | undefined): App["upgradeStrategy"] {
  const given = field?.object((fields) => {
    for (const extra of [fields.get("maximumOverCapacity"), fields.get("maxSurge")]) {
      if (extra !== undefined && extra.number({ max: limits.instances }) > 0) {
        extra.warn("has no effect with everyHost: the old instance of a host stops before the new one starts", "Remove it.");
      }
    }
    return { minimum: fields.get("minimumHealthCapacity")?.number({ max: 1 }), unavailable: fields.get("maxUnavailable") };
  });
  const counts = given?.unavailable && { maxUnavailable: given.unavailable.integer({ max: limits.instances }) };
  return { minimumHealthCapacity: given?.minimum ?? DEFAULT_HEALTH_CAPACITY, maximumOverCapacity: 0, ...counts };
}

export function checkEveryHost(fields: Fields, app: App): void {
  if (app.instances > 1) {
    fields.require("instances").refuse("cannot be more than 1 with everyHost", "Remove it: the constraints decide which hosts get an instance.");
  }
  if (isStateful(app)) {
    fields.require("everyHost").refuse("cannot be combined with persistent volumes", "Keep each host's data in a volume with a hostPath.");
  }
  if (app.primaryCheck !== undefined) {
    fields.require("primaryCheck").refuse("cannot be combined with everyHost", "Set instances, with the constraint hostname:UNIQUE.");
  }
  const relative = app.constraints.find(dependsOnOtherInstances);
  if (relative !== undefined) {
    const message = `${describeConstraint(relative)} cannot be combined with everyHost`;
    fields.require("constraints").refuse(message, "Select the hosts with IS, LIKE or UNLIKE.");
  }
}

/** `hostname:UNIQUE` is allowed, because it is how Marathon's users approximate this feature. */
function dependsOnOtherInstances({ field, operator, value }: Constraint): boolean {
  if (operator === "UNIQUE") return !isHostField(field);
  return operator === "GROUP_BY" || operator === "MAX_PER" || (operator === "CLUSTER" && value === undefined);
}
