/** Bugs in the handling of disks that hang, fail or turn read-only. */
import type { PlantedBug } from "./planted-bug.ts";

const bugs: readonly Omit<PlantedBug, "seeds">[] = [
  {
    name: "a write that never ends is no failure",
    file: "src/core/agent/disk-verdict.ts",
    find: "idleSeconds >= HUNG_SECONDS",
    replace: "false",
    breaks: ["I83"],
    plan: "failed-disks",
  },
  {
    name: "a new leader ignores an agent that cannot confirm",
    file: "src/core/master/hosts/faults.ts",
    find: "return applyBeforeConfirmation(state, tx, stream);",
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
    replace: "mayRenew: () => !diskFailureOf(runId) && !launch.ended &&",
    breaks: ["I84"],
    plan: "hung-writer",
  },
  {
    name: "any failed disk loses the host",
    file: "src/agent/health/host-health.ts",
    find: "this.diskFailureFor([]);",
    replace: "this.diskFailureFor([...this.#volumeDisks.keys()]);",
    breaks: ["I89"],
    plan: "second-disk",
  },
  {
    name: "a failed disk unlists the instances that pass their checks",
    file: "src/frameworks/services/machine/instances/listing.ts",
    find: "if (failedDisk?.isTaskFailing !== false) return false;",
    replace: "return false;",
    breaks: ["I89"],
    plan: "second-disk",
  },
  {
    name: "an instance with a failed disk stays listed beside its replacement",
    file: "src/frameworks/services/machine/instances/listing.ts",
    find: "return instance.isSuperseded !== true;",
    replace: "return true;",
    breaks: ["I52"],
    plan: "second-disk",
  },
  {
    name: "a host with a failed disk never becomes unreachable",
    file: "src/core/master/agents/liveness.ts",
    find: "diskFailure === undefined ? leftUnheard",
    replace: "true ? leftUnheard",
    breaks: ["I83"],
    plan: "second-disk",
  },
  {
    name: "the rounds end while the old writer has clients",
    file: "src/frameworks/services/machine/volumes/copies/copy-launches.ts",
    find: 'return "rescue";',
    replace: "return undefined;",
    breaks: ["I89"],
    plan: "fenced-writer",
  },
];

export const diskBugs: readonly PlantedBug[] = bugs.map((bug) => ({ ...bug, name: `disks: ${bug.name}`, seeds: 2 }));
