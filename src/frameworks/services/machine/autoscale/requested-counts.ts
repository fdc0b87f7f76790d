/** Decides the number of instances that a user's change gives an autoscaled service. */
import { MesarchError } from "../../../../sdk/index.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import { withinRange } from "../../definitions/autoscale.ts";
import type { ServiceChange } from "../../views.ts";
import type { Edit, Proposed } from "../changes/proposal.ts";
import { countAfter } from "../changes/scaling.ts";
import { currentVersion, isRemoving, type State } from "../state.ts";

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
      remedy: "If that data is disposable, remove the service, and apply it again with autoscale.",
    });
  }
}

/** @param counted the definitions of a document that name a number of instances. */
export function ignoredCountWarnings(counted: readonly App[], changes: readonly ServiceChange[]): string[] {
  const given = new Map(counted.map(({ id, instances }) => [id, instances]));
  return changes.flatMap(({ id, after }) =>
    after?.autoscale !== undefined && (given.get(id) ?? after.instances) !== after.instances
      ? [`${id} is autoscaled, so its number of instances is ${after.instances}, not ${given.get(id)}. To keep more instances, raise autoscale.min.`]
      : [],
  );
}

export function manualScalingWarnings(changes: readonly Proposed[]): string[] {
  return changes.flatMap(({ id, edit, after }) =>
    edit.setsCount === true && after?.autoscale !== undefined && after.instances > 0
      ? [`${id} is autoscaled, so its load can change this number again. To keep more instances, raise autoscale.min.`]
      : [],
  );
}
