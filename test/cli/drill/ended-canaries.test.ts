import test from "ava";
import { tasksWithoutEndedCanaries } from "../../../src/cli/drill/ended-canaries.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const task = (frameworkName, finished) => ({ frameworkName, finished, shownState: finished ? TaskState.TASK_KILLED : TaskState.TASK_RUNNING });

test("ended canaries are left out of a list, and do not count toward its limit", async (t) => {
  const own = [task("services", true), task("cron", true)];
  const all = [task("mesarch drill", false), ...Array(1_500).fill(task("mesarch drill", true)), ...own];
  const operator = { tasks: async ({ limit }) => ({ tasks: all.slice(0, limit), truncated: limit < all.length }) };
  t.deepEqual(await tasksWithoutEndedCanaries(operator, { limit: 0 }), { tasks: [all[0], ...own], truncated: false, omitted: 1_500 });
  t.deepEqual(await tasksWithoutEndedCanaries(operator, { limit: 2 }), { tasks: [all[0], own[0]], truncated: true, omitted: 1_500 });
});
