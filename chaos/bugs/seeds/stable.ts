/** Bugs that only plans with stable addresses and `restartPolicy` show. */
import type { PlantedBug } from "./planted-bug.ts";

/** In this plan, the older of two services whose addresses collide is removed, and updates and successes meet a takeover. */
const SEEDS = { plan: "stable-addresses", seeds: 5 } as const;
/** In this plan, services are updated while an agent is down, and its containers keep their table. */
const HELD_ADDRESSES = { plan: "held-addresses", seeds: 3 } as const;

export const stableBugs: readonly PlantedBug[] = [
  {
    name: "stable addresses: a takeover computes the addresses again",
    file: "src/frameworks/services/machine/load.ts",
    find: "parseTimedRecord<ServiceRecord>(state, value)",
    replace: "{ ...parseTimedRecord<ServiceRecord>(state, value), addressProbe: undefined }",
    breaks: ["I78"],
    ...SEEDS,
  },
  {
    name: "stable addresses: a kill does not wait for the agents' tables",
    file: "src/frameworks/services/features/names/feature.ts",
    find: "isAwaitingAgents(state, serviceId, changes)",
    replace: "false",
    breaks: ["I78"],
    ...SEEDS,
  },
  {
    name: "stable addresses: a new term waits for the agents only for a fixed time",
    file: "src/frameworks/services/features/names/machine/followers.ts",
    find: "stable.earlierClients.add(key, instance);",
    replace: ";",
    breaks: ["I78"],
    ...SEEDS,
  },
  {
    name: "address holds: an address is released while a host's table has it",
    file: "src/frameworks/services/features/names/feature.ts",
    find: "mayBeInAgentTable(state, hold, changes)",
    replace: "false",
    breaks: ["I81"],
    ...HELD_ADDRESSES,
  },
  {
    name: "address holds: an agent gives a held address to another service",
    file: "src/agent/runs/start-run.ts",
    find: "heldAddresses(state, accepted)",
    replace: "[]",
    breaks: ["I81"],
    ...HELD_ADDRESSES,
  },
  {
    name: "restartPolicy: a takeover forgets the instances that have succeeded",
    file: "src/frameworks/services/machine/instances/ended.ts",
    find: "service.ended.set(record.place, record);",
    replace: "",
    breaks: ["I79"],
    ...SEEDS,
  },
  {
    name: "restartPolicy: an instance that has failed stays ended",
    file: "src/frameworks/services/machine/instances/ended.ts",
    find: "status?.state !== TaskState.TASK_FINISHED || ",
    replace: "",
    breaks: ["I79"],
    ...SEEDS,
  },
];
