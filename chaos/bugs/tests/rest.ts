/** Known mistakes that the tests of resting standbys must find (2.24). */
import type { TestBug } from "../known-bug.ts";

const TESTS = { testFile: "test/master/election/resting-heartbeats.test.ts" };

export const restBugs: readonly TestBug[] = [
  {
    ...TESTS,
    name: "a standby rests although another master is alert",
    file: "src/core/election/pace.ts",
    find: " || isAnyPeerAlert",
    replace: "",
    title: "does not state its pace",
  },
  {
    ...TESTS,
    name: "a rest is accepted while the leader's heartbeat is late",
    file: "src/core/election/pace.ts",
    find: " || missesLeader",
    replace: "",
    title: "the first two of five masters",
  },
  {
    ...TESTS,
    name: "the interval after a rest lengthens a master's timeout",
    file: "src/core/election/heartbeats.ts",
    find: 'if (this.pace === "resting") return this.#forgetIntervals();',
    replace: "",
    title: "a longer timeout",
  },
];
