/** Connects the judgement of canaries to the core, whose rules/canary.ts keeps them on their instances. */
import type { Feature } from "../../machine/feature.ts";
import { hasCanary, isCanaryAvailable } from "../../machine/rules/canary.ts";
import { Observations } from "./observation.ts";
import { reviewCanary } from "./review.ts";
import { canaryView } from "./view.ts";

export const canary: Feature = {
  deadlines: {
    canary(state, id) {
      const service = state.services.get(id);
      if (service === undefined) return;
      reviewCanary(state, service);
      // The rollout's deadline is suspended while the earlier version is unstable, which time alone can end.
      if (hasCanary(service) && service.progress === undefined && !isCanaryAvailable(service)) state.dirty.add(service);
    },
  },
  review: reviewCanary,
  serviceRemoving: (state, service) => void state.of(Observations).byService.delete(service),
  view(state, service) {
    const view = canaryView(state, service);
    return { ...(view && { canary: view }) };
  },
};
