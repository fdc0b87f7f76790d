/** Decides the number of instances that a user's change gives an autoscaled service. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { isStateful } from "../../../definitions/app.ts";
import { withinRange } from "../../../definitions/autoscale.ts";
import type { Edit, Proposed } from "../../../machine/changes/proposal.ts";
import { countAfter } from "../../../machine/changes/scaling.ts";
import { currentVersion, isRemoving, type State } from "../../../machine/state.ts";

/** A running service keeps its count, as far as the new range allows. Only a scaling sets another, and 0 always suspends the service. */
export function withAutoscaledCount(state: State, edit: Edit): Edit {
  const { app } = edit;
  if (app?.autoscale === undefined || app.instances === 0 || edit.setsCount === true) return edit;
  const service = state.services.get(edit.id);
  const current = service === undefined || isRemoving(service) ? 0 : countAfter(currentVersion(service).app, app);
  return { ...edit, app: { ...app, instances: withinRange(app.autoscale, current || app.instances) } };
}

export function checkAutoscaled({ id, after }: Proposed): void {
  if (after?.autoscale === undefined) return;
  const { min, max } = after.autoscale;
  if (after.instances > 0 && after.instances !== withinRange(after.autoscale, after.instances)) {
    throw new MesarchError("invalid", `${id} is autoscaled between ${min} and ${max} instances, so it cannot have ${after.instances}`, {
      remedy: "Change autoscale.min or autoscale.max in its definition, and apply it. Scaling to 0 suspends the service.",
    });
  }
  // The reader has refused the volumes that the definition itself names.
  if (isStateful(after)) {
    throw new MesarchError("invalid", `${id} keeps the data of its image's VOLUME in a persistent volume, so it cannot be autoscaled`, {
      remedy: "If that data is disposable, remove the service, and apply it again with autoscale and --start-empty.",
    });
  }
}

export function countWarnings({ id, app, namedCount, setsCount }: Edit): string[] {
  if (app?.autoscale === undefined) return [];
  const reasons = [
    ...(setsCount === true && app.instances > 0 ? ["its load can change this number again"] : []),
    ...((namedCount ?? app.instances) === app.instances ? [] : [`its number of instances is ${app.instances}, not ${namedCount}`]),
  ];
  return reasons.map((reason) => `${id} is autoscaled, so ${reason}. To keep more instances, raise autoscale.min.`);
}
