/** Bugs that only seeds with a service on every host show. */
import type { PlantedBug } from "./planted-bug.ts";

const common = { breaks: ["I62"], flag: "--frameworks", seeds: 60 } as const;

export const everyHostBugs: readonly PlantedBug[] = [
  {
    ...common,
    name: "every host: an instance that is stopping frees its host",
    file: "src/frameworks/services/machine/every-host/slots.ts",
    find: "instance.service === service",
    replace: "instance.service === service && instance.record.stopReason === undefined",
  },
  {
    ...common,
    name: "every host: a takeover overlooks the instances of the previous term",
    file: "src/frameworks/services/machine/every-host/slots.ts",
    find: "instance.service === service",
    replace: "instance.service === service && instance.pinnedTo !== undefined",
  },
];
