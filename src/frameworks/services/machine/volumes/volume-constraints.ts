/** Finds the constraints that a service cannot meet, because its volumes keep its instances on their hosts. */
import { sameContent } from "../../../../util/base/same-content.ts";
import { type Constraint, describeConstraint, isSatisfied } from "../../../common/constraints.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import { needsRestart } from "../../definitions/difference.ts";
import type { Notice, ServiceChange } from "../../views.ts";
import { Counter } from "../indexes.ts";
import { valueAt } from "../placement/placement.ts";
import type { VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State, updateInstance } from "../state.ts";
import { saveVolume } from "./volumes.ts";

const MAX_WARNINGS = 50;
/** A pattern can be expensive, so one call matches at most this many new values. Later calls continue with the others. */
const MATCHES_PER_CALL = 8;

interface Budget {
  matches: number;
}

/** By value: whether it meets the pattern of the constraint. */
const matched = new WeakMap<Constraint, Map<string, boolean>>();

/** Returns one notice for each constraint of `app` that some of the service's volumes do not meet. */
export function unmetConstraints(service: Service, app: App, budget: Budget = { matches: MATCHES_PER_CALL }): Notice[] {
  if (app.constraints.length === 0 || service.volumes.size === 0) return [];
  const volumes = service.record.indexes.flatMap((index) => service.volumes.get(index) ?? []);
  return app.constraints.flatMap((constraint): Notice[] => {
    // Whether a volume fits its group depends on the order in which the volumes were created.
    if (constraint.operator === "GROUP_BY") return [];
    const spread = new Counter<string>();
    const unmet = volumes.filter((volume) => {
      if (!isKnown(service, volume, constraint.field)) return false;
      const value = valueAt(volume, constraint.field);
      const isMet = meets(constraint, value, spread, budget);
      if (isMet && value !== undefined) spread.add(value, 1);
      return !isMet;
    });
    const [first] = unmet;
    if (first === undefined) return [];
    const message =
      `the constraint ${describeConstraint(constraint)} is not met, because instance ${first.index} stays with its volume on ${first.host}. ` +
      "A volume cannot move, so the constraint applies only to new ones";
    return [{ code: "constraint_unmet", message, indexes: unmet.map(({ index }) => index) }];
  });
}

export function constraintWarnings(state: State, changes: readonly ServiceChange[]): string[] {
  const budget = { matches: MATCHES_PER_CALL };
  const warnings = changes.values().flatMap(({ id, after }) => {
    const service = state.services.get(id);
    return service === undefined || after === undefined ? [] : unmetConstraints(service, after, budget).map(({ message }) => `${id}: ${message}`);
  });
  return warnings.take(MAX_WARNINGS).toArray();
}

/** A restart cannot make an instance meet the constraints. If nothing else has changed, it joins the new version as it runs. */
export function skipFutileRestarts(state: State, service: Service): void {
  const { app, version, runVersion } = currentVersion(service);
  if (!isStateful(app) || service.record.pendingSteps?.includes(runVersion) === true) return;
  // The warnings of this change have matched the patterns already.
  const unmet = new Set(unmetConstraints(service, app, { matches: 0 }).flatMap(({ indexes }) => indexes));
  const isFutile = new Map<App, boolean>();
  for (const instance of service.instances.values()) {
    const { index, startedAt, stopReason } = instance.record;
    if (!unmet.has(index) || startedAt === undefined || stopReason !== undefined) continue;
    const before = service.versions.get(instance.record.runVersion)!.app;
    if (!isFutile.has(before)) isFutile.set(before, differsOnlyInConstraints(before, app));
    const volume = service.volumes.get(index)!;
    if (isFutile.get(before) !== true || !app.constraints.every(({ field }) => isKnown(service, volume, field))) continue;
    instance.app = { ...instance.app, constraints: app.constraints };
    updateInstance(state, instance, { version, runVersion });
    saveVolume(state, service, { ...volume, runVersion });
  }
}

function differsOnlyInConstraints(before: App, after: App): boolean {
  return !sameContent(before.constraints, after.constraints) && !needsRestart({ ...before, constraints: after.constraints }, after);
}

/** Each launch records its agent's values for the fields that its constraints name. Other fields are unknown until the next launch. */
function isKnown({ versions }: Service, volume: VolumeRecord, field: string): boolean {
  if (valueAt(volume, field) !== undefined) return true;
  return versions.get(volume.runVersion)?.app.constraints.some((each) => each.field === field) === true;
}

function meets(constraint: Constraint, value: string | undefined, spread: Counter<string>, budget: Budget): boolean {
  if (value === undefined || (constraint.operator !== "LIKE" && constraint.operator !== "UNLIKE")) return isSatisfied(constraint, value, spread);
  const results = matched.getOrInsertComputed(constraint, () => new Map<string, boolean>());
  if (!results.has(value) && budget.matches-- > 0) results.set(value, isSatisfied(constraint, value, spread));
  return results.get(value) ?? true;
}
