/** Bugs in the services and cron frameworks, and the run that must find each. */
import type { RealRunBug } from "../known-bug.ts";

const run = (nemesis: string, ...more: readonly string[]): string[] => [
  "run",
  "frameworks",
  "--nemesis",
  nemesis,
  "--time",
  "45",
  "--seed",
  "1",
  ...more,
];

export const frameworkBugs: readonly RealRunBug[] = [
  {
    name: "services: an instance that is still stopping leaves room for another",
    file: "src/frameworks/services/machine/rules/rollout.ts",
    find: "maxTotal - members.length]",
    replace: "maxTotal - members.filter(({ isStopping }) => !isStopping).length]",
    breaks: ["I44"],
    run: run("kill-leader"),
  },
  {
    name: "services: an update stops more instances than the minimum allows",
    file: "src/frameworks/services/machine/rules/rollout.ts",
    find: "Math.max(0, ready - this.#minReady)",
    replace: "Math.max(0, ready - this.#minReady + 1)",
    breaks: ["I44"],
    run: run("kill-leader"),
  },
  {
    name: "services: a takeover forgets to kill the instances that were stopping",
    file: "src/frameworks/services/machine/load.ts",
    find: "if (stopReason !== undefined) instance.killAt =",
    replace: "if (false) instance.killAt =",
    breaks: ["I43"],
    run: run("kill-stopping-services"),
  },
  {
    name: "services: a change is confirmed before it is stored, even by an instance that was replaced",
    file: "src/frameworks/common/machine-runner.ts",
    find: "if (!(await stored)) throw this.#unavailable();",
    replace: "",
    breaks: ["I38"],
    run: run("kill-writing-services"),
  },
  {
    name: "cron: due times that pass during an outage are not recorded",
    file: "src/frameworks/cron/machine/due-times.ts",
    find: "if (lastMissed !== undefined) {",
    replace: "if (false) {",
    breaks: ["I45"],
    run: run("kill-all-cron,freeze-cron"),
  },
  {
    name: "cron: runs that were due since a restored backup are repeated",
    file: "src/frameworks/cron/machine/load.ts",
    find: "if (job.state.generation !== state.term.generation) recoverFromRestore(state, job);",
    replace: "",
    breaks: ["I45"],
    run: run("stop-cron", "--restore"),
  },
];
