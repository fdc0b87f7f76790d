/** Known mistakes in making room for an instance, which tests must find. */
import type { TestBug } from "../known-bug.ts";

const MACHINE = "src/frameworks/services/machine";
const IN_ROOM = { testFile: "test/frameworks/services/machine/room/*.test.ts", title: "I86" };

export const roomBugs: readonly TestBug[] = [
  {
    ...IN_ROOM,
    name: "an instance without a successor stops below its service's minimum",
    file: `${MACHINE}/room/needs.ts`,
    find: "spareOf(state, need, instance.service) > 0",
    replace: "true",
    breaks: ["I86"],
  },
  {
    ...IN_ROOM,
    name: "a command moves the instances of another owner",
    file: `${MACHINE}/placement/room-rule.ts`,
    find: 'cause === "loss" || cause === "drain"',
    replace: "true",
    breaks: ["I86"],
  },
  {
    ...IN_ROOM,
    name: "a recovery that keeps failing keeps moving instances",
    file: `${MACHINE}/room/needs.ts`,
    find: "|| hasDisturbedTooOften(state, need) ",
    replace: "",
    breaks: ["I86"],
  },
  {
    name: "the headroom of a volume is reserved again while another offer has it",
    file: `${MACHINE}/volumes/reservation-plan.ts`,
    find: "keptHeadroom > 0 || !awaitsHeadroom",
    replace: "true",
    testFile: "test/frameworks/services/machine/volumes/copies/headroom.test.ts",
    title: "waits for its headroom",
  },
];
