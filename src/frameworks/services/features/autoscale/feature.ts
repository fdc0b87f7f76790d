/** Connects autoscaling to the core: the counts that users ask for, and the views. */
import { mapInSteps } from "../../../common/steps.ts";
import type { Feature } from "../../machine/feature.ts";
import { currentVersion } from "../../machine/state.ts";
import { Autoscaled } from "./machine/autoscale-state.ts";
import { autoscaleNotices, autoscaleView, isGrowing } from "./machine/autoscale-views.ts";
import { checkAutoscaled, countWarnings, withAutoscaledCount } from "./machine/requested-counts.ts";

export const autoscale: Feature = {
  *admit(state, edits, { warnings }) {
    const adjusted = yield* mapInSteps(edits, (edit) => withAutoscaledCount(state, edit));
    warnings.push(...adjusted.flatMap(countWarnings));
    return adjusted;
  },
  check: checkAutoscaled,
  serviceChanged(state, service) {
    const { ids } = state.of(Autoscaled);
    ids.delete(service.record.id);
    if (currentVersion(service).app.autoscale !== undefined) ids.add(service.record.id);
  },
  serviceDeleted: (state, { record }) => void state.of(Autoscaled).ids.delete(record.id),
  view: (state, service) => (currentVersion(service).app.autoscale ? { autoscaling: autoscaleView(state, service) } : {}),
  notices: autoscaleNotices,
  isGrowing,
};
