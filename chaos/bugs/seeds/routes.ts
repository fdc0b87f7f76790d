/** Bugs that take a site off the ingress, or fail its requests. */
import type { PlantedBug } from "./planted-bug.ts";

/** In this plan, a service is removed before a backup and created again after it. */
const SEEDS = { plan: "restored-routes", seeds: 10 } as const;
/** In this plan, the ingress is paused during two updates. The first one follows a takeover. */
const LATE_INGRESS = { plan: "late-ingress", seeds: 3 } as const;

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
    file: "src/frameworks/services/features/routes/machine/ingresses.ts",
    find: "return !isAppliedEverywhere(state, revision) || ",
    replace: "return ",
    breaks: ["I64"],
    ...SEEDS,
  },
  {
    name: "routes: a kill does not wait for the requests of the ingress",
    file: "src/frameworks/services/features/routes/machine/ingresses.ts",
    find: " || liveIngresses(state).some(isBusy)",
    replace: "",
    breaks: ["I64"],
    ...SEEDS,
  },
  {
    name: "routes: a new term does not wait for the ingresses of the previous one",
    file: "src/frameworks/services/features/routes/machine/known-ingresses.ts",
    find: "{ key, leftAt } of ingresses)",
    replace: "{ key, leftAt } of ingresses.slice(0, 0))",
    breaks: ["I64"],
    ...LATE_INGRESS,
  },
  {
    name: "routes: a kill does not wait for an ingress whose report is out of date",
    file: "src/frameworks/services/features/routes/machine/ingresses.ts",
    find: "liveKeys.has(key)",
    replace: "true",
    breaks: ["I64"],
    ...LATE_INGRESS,
  },
  {
    name: "address holds: a port is released when the framework has given up the ingress",
    file: "src/frameworks/services/features/routes/machine/ingresses.ts",
    find: "departed.length > 0 || ",
    replace: "",
    breaks: ["I81"],
    plan: "held-ports",
    seeds: 3,
  },
];
