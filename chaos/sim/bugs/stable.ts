/** Bugs that only plans with stable addresses and `restartPolicy` show. */
import type { PlantedBug } from "./planted-bug.ts";

const FOLDER = "src/frameworks/services/machine";
/** In this plan, the older of two services whose addresses collide is removed, and updates and successes meet a takeover. */
const SEEDS = { plan: "stable-addresses", seeds: 5 } as const;

export const stableBugs: readonly PlantedBug[] = [
  {
    name: "stable addresses: a takeover computes the addresses again",
    file: `${FOLDER}/load.ts`,
    find: "parse<ServiceRecord>(value)",
    replace: "{ ...parse<ServiceRecord>(value), addressProbe: undefined }",
    breaks: ["I78"],
    ...SEEDS,
  },
  {
    name: "stable addresses: a kill does not wait for the agents' tables",
    file: `${FOLDER}/routing/drains.ts`,
    find: " || isAwaitingTables(state, record.serviceId, drain)",
    replace: "",
    breaks: ["I78"],
    ...SEEDS,
  },
  {
    name: "stable addresses: a new term waits for the agents only for a fixed time",
    file: `${FOLDER}/stable/followers.ts`,
    find: "stable.earlierClients.add(key, instance);",
    replace: ";",
    breaks: ["I78"],
    ...SEEDS,
  },
  {
    name: "restartPolicy: a takeover forgets the instances that have succeeded",
    file: `${FOLDER}/instances/ended.ts`,
    find: "service.ended.set(record.place, record);",
    replace: "",
    breaks: ["I79"],
    ...SEEDS,
  },
  {
    name: "restartPolicy: an instance that has failed stays ended",
    file: `${FOLDER}/instances/ended.ts`,
    find: "status?.state !== TaskState.TASK_FINISHED || ",
    replace: "",
    breaks: ["I79"],
    ...SEEDS,
  },
];
