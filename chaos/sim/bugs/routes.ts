/** Bugs that take a site off the ingress, or fail its requests. */
import type { PlantedBug } from "./planted-bug.ts";

/** In this plan, a service is removed before a backup and created again after it. */
const SEEDS = { plan: "restored-routes", seeds: 10 } as const;

export const routeBugs: readonly PlantedBug[] = [
  {
    name: "routes: a restore takes the instances that the backup lacks off the ingress",
    file: "src/frameworks/services/machine/instances/orphan-traffic.ts",
    find: "state !== TaskState.TASK_RUNNING || healthy === false",
    replace: "true",
    breaks: ["I63"],
    ...SEEDS,
  },
  {
    name: "routes: a kill does not wait until the ingress has applied the table",
    file: "src/frameworks/services/machine/routing/drains.ts",
    find: "!isAppliedEverywhere(state, drain.revision) || ",
    replace: "",
    breaks: ["I64"],
    ...SEEDS,
  },
  {
    name: "routes: a kill does not wait for the requests of the ingress",
    file: "src/frameworks/services/machine/routing/drains.ts",
    find: " || liveIngresses(state).some(isBusy)",
    replace: "",
    breaks: ["I64"],
    ...SEEDS,
  },
];
