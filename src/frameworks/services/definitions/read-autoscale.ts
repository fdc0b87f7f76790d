/** Reads `autoscale`, and refuses it where more instances could not take any load. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, isStateful, isStep } from "./app.ts";
import type { Autoscale } from "./autoscale.ts";
import { fieldAt } from "./field-paths.ts";
import { limits } from "./limits.ts";
import { routesOf } from "./routes.ts";

const EXAMPLE = "autoscale: { min: 2, max: 10, cpuPercent: 70 }";

/** `false` lets a partial update, or a Compose file that overrides another, turn autoscaling off. */
export function readAutoscale(field: Field | undefined): Autoscale | undefined {
  if (field === undefined || (field.node.kind === "scalar" && field.node.value === false)) return undefined;
  if (field.node.kind !== "object") field.refuse("must be an object", `Write ${EXAMPLE}.`);
  return field.object((fields) => {
    const autoscale = {
      min: readMinimum(fields.get("min")),
      max: fields.get("max")?.integer({ min: 1, max: limits.instances }),
      cpuPercent: fields.get("cpuPercent")?.number({ min: 1, max: 100_000 }),
      requestsPerSecond: fields.get("requestsPerSecond")?.number({ min: 0.01, max: 1e6 }),
      scaleDownDelaySeconds: fields.get("scaleDownDelaySeconds")?.integer({ max: 86_400 }),
      warmupSeconds: fields.get("warmupSeconds")?.integer({ max: 3_600 }),
    };
    refuseUnknown(fields);
    const { min, max, cpuPercent, requestsPerSecond } = autoscale;
    if (max === undefined) return field.refuse("needs max, the greatest number of instances", `Write ${EXAMPLE}.`);
    if (min > max) fields.require("min").refuse(`is greater than max, which is ${max}`, "Lower min, or raise max.");
    if ((cpuPercent ?? requestsPerSecond) === undefined) field.refuse("needs a target", "Add cpuPercent, requestsPerSecond, or both.");
    return { ...autoscale, max };
  });
}

function readMinimum(field: Field | undefined): number {
  const min = field?.integer({ max: limits.instances }) ?? 1;
  if (min > 0) return min;
  const remedy = "Use 1 or more. To suspend the service, run mesarch service scale ID 0.";
  return field!.refuse("must be at least 1, because no instance is started for a waiting request", remedy);
}

/** A misspelled bound or target would otherwise change how the service scales, with only a warning. */
function refuseUnknown(fields: Fields): void {
  const remedy = "Use min, max, cpuPercent, requestsPerSecond, scaleDownDelaySeconds or warmupSeconds.";
  for (const name of fields.unknownNames()) fields.get(name)?.refuse("is not a field of autoscale", remedy);
}

/** @param document the definition from which `app` was read. */
export function checkAutoscale(document: Field, app: App): void {
  if (app.autoscale === undefined) return;
  const refuse = (path: string, message: string, remedy: string): never => fieldAt(document, path)!.refuse(message, remedy);
  if (app.everyHost === true) refuse("autoscale", "cannot be used for a service that runs on every host", "Remove one of the two settings.");
  if (isStep(app)) refuse("autoscale", "cannot be used for a release step, which runs once", "Move it to the service that keeps running.");
  if (isStateful(app)) {
    const remedy = "Keep the data in another service, or remove autoscale and use mesarch service scale.";
    refuse("autoscale", "cannot be combined with persistent volumes, because a new instance would start without the data", remedy);
  }
  const { cpuPercent, requestsPerSecond } = app.autoscale;
  const cpuLimit = app.resourceLimits?.cpus;
  if (cpuPercent !== undefined && typeof cpuLimit === "number" && (app.cpus * cpuPercent) / 100 >= cpuLimit) {
    const highest = Math.round((100 * cpuLimit) / app.cpus);
    refuse("autoscale.cpuPercent", `cannot be exceeded, because the CPU limit is ${highest}% of the reserved cpus`, `Use less than ${highest}.`);
  }
  if (requestsPerSecond === undefined) return;
  if (!routesOf(app).some(({ host, redirect, tls }) => host !== undefined && redirect === undefined && tls !== "passthrough")) {
    const remedy = "Add a route with a host and without tls: passthrough, or use cpuPercent.";
    refuse("autoscale.requestsPerSecond", "needs an HTTP route, because only the ingress counts requests", remedy);
  }
  if (app.primaryCheck !== undefined) {
    refuse("autoscale.requestsPerSecond", "cannot be combined with primaryCheck, which sends all requests to one instance", "Use cpuPercent.");
  }
}
