/** Bugs that only seeds with the services and cron frameworks show. */
import type { SourceBug } from "../plant-bug.ts";
import type { PlantedBug } from "./planted-bug.ts";
import { frameworkBugs } from "../real/frameworks.ts";

const bugs: readonly SourceBug[] = [
  {
    name: "built-in: a standby takes over without a new term",
    file: "src/core/master/stores/instances.ts",
    find: "term: (before?.term ?? 0) + 1,",
    replace: "term: before?.term ?? 1,",
    breaks: ["I37"],
  },
  {
    name: "built-in: the volumes of a removed service are not kept",
    file: "src/frameworks/services/machine/volumes/volume-resources.ts",
    find: 'stageOf(record) === "retired" || !isKept(resource)',
    replace: "true",
    breaks: ["I47"],
  },
  {
    name: "built-in: the empty replacement of a lost volume gets traffic",
    file: "src/frameworks/services/machine/volumes/losses.ts",
    find: "return isStateful(app) && app.refillsVolumes !== true;",
    replace: "return false;",
    breaks: ["I65"],
  },
  {
    name: "built-in: a switch back destroys the newer volume",
    file: "src/frameworks/services/machine/volumes/set-aside.ts",
    find: "  return newer;",
    replace: "  if (newer !== undefined) purgeRemoval(state, newer, REQUESTED);\n  return undefined;",
    breaks: ["I65"],
  },
  {
    name: "built-in: a failed rollout falls back to a version that was replaced before",
    file: "src/frameworks/services/machine/converge/converge.ts",
    find: "? undefined : proven[0],",
    replace: "? undefined : proven.at(-1),",
    breaks: ["I48"],
  },
  {
    name: "built-in: services does not ask safe drains to wait for it",
    file: "src/frameworks/services/services.ts",
    find: '"mesarch.moves_tasks": "true"',
    replace: "",
    // Otherwise the master refuses the drain.
    also: [{ file: "src/core/master/operator/commands/drain.ts", find: "movesTasks(tables, id)", replace: "true" }],
    breaks: ["I46"],
  },
  {
    name: "built-in: a launch that arrived is answered as never started",
    file: "src/core/master/tasks/reconcile.ts",
    find: "if (known !== undefined) return answerKnown(",
    replace: "if (known !== undefined && origin === undefined) return answerKnown(",
    breaks: ["I45"],
  },
  {
    name: "built-in: the routing table misses a change of readiness",
    file: "src/frameworks/services/machine/instances/instances.ts",
    find: "instance.wasReady = true;\n  backendsChanged(state, instance.record.serviceId);",
    replace: "instance.wasReady = true;",
    breaks: ["I29"],
  },
  {
    name: "built-in: the routing table is empty after a takeover",
    file: "src/frameworks/services/machine/load.ts",
    find: "for (const feature of state.features) feature.serviceChanged?.(state, service);",
    replace: "",
    breaks: ["I29"],
  },
  {
    name: "built-in: a drain stops silent instances as if they had failed",
    file: "src/frameworks/services/machine/rules/rollout.ts",
    find: "outdated?.isOutOfContact !== true",
    replace: "true",
    breaks: ["I44"],
  },
  ...frameworkBugs.map((bug) => ({ ...bug, name: `built-in: ${bug.name}` })),
];

/** For the bugs that seed 1 does not show. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "built-in: the empty replacement of a lost volume gets traffic": 42,
  "built-in: a switch back destroys the newer volume": 48,
  "built-in: services does not ask safe drains to wait for it": 10,
  "built-in: a drain stops silent instances as if they had failed": 23,
  "built-in: services: a takeover forgets to kill the instances that were stopping": 5,
  "built-in: cron: due times that pass during an outage are not recorded": 2,
  "built-in: cron: runs that were due since a restored backup are repeated": 17,
};

export const builtInBugs: readonly PlantedBug[] = bugs.map((bug) => ({
  ...bug,
  flag: "--frameworks",
  firstSeed: FIRST_SEEDS[bug.name] ?? 1,
  seeds: 40,
}));
