/** Bugs in the handling of disks that hang, fail or turn read-only. */
import type { PlantedBug } from "./planted-bug.ts";

const bugs: readonly Omit<PlantedBug, "seeds">[] = [
  {
    name: "a write that never ends is no failure",
    file: "src/core/agent/disk-verdict.ts",
    find: "idleSeconds >= HUNG_SECONDS || ",
    replace: "",
    breaks: ["I83"],
    plan: "failed-disks",
  },
  {
    name: "a new leader ignores an agent that cannot confirm",
    file: "src/core/master/hosts/faults.ts",
    find: "return applyBeforeConfirmation(state, tx, agentId, fault);",
    replace: "return;",
    breaks: ["I83"],
    plan: "failed-disks",
  },
  {
    name: "a pong ends the verdict on a failed disk",
    file: "src/core/master/hosts/faults.ts",
    find: "if (fault?.isDiskFailed === true) setDiskFailed(",
    replace: "if (false) setDiskFailed(",
    breaks: ["I83"],
    plan: "failed-disks",
  },
  {
    name: "the first host that returns from a stall gets the replacements for the others",
    file: "src/agent/health/host-health.ts",
    find: "clock.now() + PROBATION_MS",
    replace: "clock.now()",
    breaks: ["I84"],
    plan: "failed-disks",
  },
  {
    name: "a failed disk ends the lease although the copy renews it",
    file: "src/agent/copies/copies.ts",
    find: "mayRenew: () => !launch.ended &&",
    replace: "mayRenew: () => !hasFailedDisk() && !launch.ended &&",
    breaks: ["I84"],
    plan: "hung-writer",
  },
];

export const diskBugs: readonly PlantedBug[] = bugs.map((bug) => ({ ...bug, name: `disks: ${bug.name}`, seeds: 2 }));
