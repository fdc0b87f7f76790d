import test from "ava";
import { EndedTasks } from "../../../src/agent/reporting/ended-tasks.ts";
import type { AgentTask } from "../../../src/core/agent/state.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { TaskInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const task = (name: string): AgentTask => ({ accepted: { task: TaskInfo.fromPartial({ name }) } }) as AgentTask;

test("13.4 the history retains the newest ended tasks, bounded by count and by size", (t) => {
  const ended = new EndedTasks();
  const all = Array.from({ length: limits.endedTasks + 2 }, () => task("x"));
  for (const each of [...all, all.at(-1)!]) ended.add(each);
  t.deepEqual([...ended].length, limits.endedTasks);
  t.is([...ended].at(-1), all.at(-1));
  const large = task("x".repeat(limits.endedTasksBytes - 100));
  ended.add(large);
  t.true([...ended].length < 60);
  t.is([...ended].at(-1), large);
});
