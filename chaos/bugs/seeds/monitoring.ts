/** Bugs of notifications and of autoscaling. */
import type { PlantedBug } from "./planted-bug.ts";

/** In this plan, a standby takes over while a problem is open, a channel fails, and the reports of the load are lost. */
const SEEDS = { plan: "monitoring", seeds: 5 } as const;

export const monitoringBugs: readonly PlantedBug[] = [
  {
    name: "alerts: a takeover forgets the open incidents",
    file: "src/frameworks/services/features/notifications/alerts/alert-store.ts",
    find: "new Map(incidents.map((each) => [each.key, each]))",
    replace: "new Map()",
    breaks: ["I76"],
    ...SEEDS,
  },
  {
    name: "alerts: a failed delivery is not repeated",
    file: "src/frameworks/services/features/notifications/alerts/alerts.ts",
    find: "if (!needsSubstitute(error, failures + 1)) throw error;",
    replace: "substitutedId = notification.id;",
    breaks: ["I76"],
    ...SEEDS,
  },
  {
    name: "alerts: a refused notification blocks the later ones",
    file: "src/frameworks/services/features/notifications/alerts/alerts.ts",
    find: "if (!needsSubstitute(error, failures + 1)) throw error;",
    replace: "throw error;",
    breaks: ["I76"],
    ...SEEDS,
  },
  {
    name: "alerts: a notification is sent before it is stored",
    file: "src/frameworks/services/features/notifications/alerts/alerts.ts",
    find: "this.#isEtcdFull = result.isEtcdFull;",
    replace: "this.#isEtcdFull = result.isEtcdFull; this.#release(this.#state);",
    breaks: ["I76"],
    ...SEEDS,
  },
  {
    name: "autoscaling: a missing report counts as no load",
    file: "src/frameworks/services/features/autoscale/machine/measurement.ts",
    find: "isComplete: gap === undefined && ",
    replace: "isComplete: ",
    breaks: ["I77"],
    ...SEEDS,
  },
  {
    name: "autoscaling: a service shrinks without the delay",
    file: "src/frameworks/services/features/autoscale/machine/decision.ts",
    find: "Math.min(needed, highest) : needs[0]!.count",
    replace: "Math.min(needed, highest) : latest.count",
    breaks: ["I77"],
    ...SEEDS,
  },
  {
    name: "autoscaling: a takeover loses the count",
    file: "src/frameworks/services/features/autoscale/machine/resize.ts",
    find: "writeVersion(state, service, record);",
    replace: "",
    breaks: ["I77"],
    ...SEEDS,
  },
];
