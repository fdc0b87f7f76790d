/** Bugs in claims and preemption. */
import type { PlantedBug } from "./planted-bug.ts";

const CLAIMS = "src/core/master/claims";

const bugs: readonly Omit<PlantedBug, "seeds">[] = [
  {
    name: "preemption also ends normal tasks",
    file: "src/core/registry/tables/tasks.ts",
    find: 'return priorityOfTask(record) === "batch"',
    replace: 'return priorityOfTask(record) !== "critical"',
    breaks: ["I59"],
  },
  {
    name: "preemption serves batch claims too",
    file: `${CLAIMS}/search.ts`,
    find: 'if (claim.priority === "batch") return false;',
    replace: 'if (claim.priority === "batch" && claim.since > 15_000) return false;',
    breaks: ["I59"],
  },
  {
    name: "preemption is repeated by a new leader, which ignores the stored holds",
    file: `${CLAIMS}/upkeep.ts`,
    find: "if (!resources.ok || remainingMs < -HOLD_MARGIN_MS) continue;",
    replace: "continue;",
    breaks: ["I60"],
    // A job arrives every 30 s. The leader dies at the commit of its hold, and the claimant returns after the batch framework.
    plan: "restored-holds",
  },
  {
    name: "preemption waits forever for the agents of a new leader",
    file: `${CLAIMS}/search.ts`,
    find: "(isIncomplete && now < state.startedAt + CONFIRMATION_MS)",
    replace: "state.clockAtStart > 0",
    breaks: ["I61"],
  },
  {
    name: "preemption is not continued by a new leader, whose restored holds stay paused",
    file: `${CLAIMS}/upkeep.ts`,
    find: "if (hold.isPaused === true) return resume(state, tx, hold, claim);",
    replace: "if (hold.isPaused === true) return 0;",
    breaks: ["I61"],
    plan: "restored-holds",
  },
  {
    name: "preemption leaves its hold in the registry",
    file: `${CLAIMS}/upkeep.ts`,
    find: 'if (!state.stalled && state.readOnly === "") deleteEndedHolds(state, tx);',
    replace: "",
    breaks: ["I61"],
  },
];

export const claimBugs: readonly PlantedBug[] = bugs.map((bug) => ({ seeds: 12, flag: "--priorities", ...bug }));
