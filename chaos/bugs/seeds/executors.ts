/** Planted bugs in executors, task groups and health checks. */
import type { PlantedBug } from "./planted-bug.ts";

const WITHOUT_REPAIR = {
  file: "src/core/master/agents/settlement/stranded.ts",
  find: "return found.concat(membersOfPartialGroups(tables, agentId));",
  replace: "return [];",
};

export const executorBugs: readonly PlantedBug[] = [
  {
    name: "an executor that comes back is given what it has",
    file: "src/core/agent/executor/session.ts",
    find: "task.given = has.has(taskId) || latestUpdate(task) !== undefined;",
    replace: "task.given = has.has(taskId);",
    breaks: ["I8", "I12"],
    seeds: 40,
    firstSeed: 59,
  },
  {
    name: "a group goes on without one of its tasks",
    file: "src/core/agent/executor/members.ts",
    find: "if (!other.ended && (!isMember(task) || other.given === false)) killTask(other);",
    replace: "if (!other.ended && other.given === false) killTask(other);",
    breaks: ["I13", "I29", "I33"],
    seeds: 4,
    // Four frameworks each kill one task of a group of services. Only groups in the default executor expose the bug.
    plan: "group-kills",
  },
  {
    name: "an executor without a process stays for ever",
    file: "src/core/agent/executor/members.ts",
    find: "    else makeUpdate(state, step, executor, OVER);",
    replace: "",
    breaks: ["I34", "end"],
    seeds: 10,
    firstSeed: 18,
  },
  {
    name: "executors are compared by identity instead of content",
    file: "src/core/master/executors/placement.ts",
    find: "!sameContent(known.info?.executor, executor)",
    replace: "known.info?.executor !== executor",
    breaks: ["complaints"],
    seeds: 10,
    firstSeed: 18,
  },
  {
    name: "an executor that waits for more tasks ends when its agent has come back",
    file: "src/core/agent/executor/session.ts",
    find: "return members.size === 0 && executor?.heard.length === 0;",
    replace: "return members.size === 0 || executor === undefined;",
    breaks: ["I35"],
    seeds: 4,
    plan: "idle-executors",
  },
  {
    name: "an executor without a stream ends after a minute, though nobody has anything to say to it",
    file: "src/core/agent/executor/session.ts",
    find: "const isExpected = !listenedOnce &&",
    replace: "const isExpected = connection === undefined &&",
    breaks: ["I35"],
    seeds: 4,
    plan: "disconnected-executors",
  },
  {
    name: "a check that could not be carried out says that its task is ill",
    file: "src/core/agent/checks.ts",
    find: '  if (finding.kind === "undone") return;\n',
    replace: "",
    breaks: ["I35"],
    seeds: 20,
    plan: "health-checks",
  },
  {
    name: "a group waits for a task that was killed before its agent heard of it",
    file: "src/core/master/agents/settlement/settle.ts",
    find: "    inSteps(state, next, unstarted.values(), (each, row) => markRest(state, each, row), GROUP_COST);\n",
    replace: "",
    also: [WITHOUT_REPAIR],
    breaks: ["I33"],
    seeds: 60,
  },
  {
    name: "6.9 the kill marks of a group are lost with an interrupted settlement",
    ...WITHOUT_REPAIR,
    breaks: ["I33"],
    seeds: 20,
    plan: "partial-group",
  },
];
