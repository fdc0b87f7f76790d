/** How simulated frameworks track their tasks. */
import test from "ava";
import { Chance } from "../../../../chaos/sim/world/chance.ts";
import { Workload } from "../../../../chaos/sim/actors/workload.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";

test("a task that is relaunched during a reconciliation that reports it unknown is tracked again when it runs", (t) => {
  const chance = new Chance(1, "workload");
  const workload = new Workload({ name: "f", services: 1, jobs: 0, jobMs: 0 }, chance, chance, chance, () => 1);
  const [task] = workload.next("a", 1);
  task!.launch = "unknown";
  t.deepEqual(workload.next("a", 1), [task!]);
  workload.told(task!.id, TaskState.TASK_UNKNOWN);
  const [other] = workload.next("a", 1);
  t.not(other, task);
  for (const { id } of [task!, other!]) workload.told(id, TaskState.TASK_RUNNING);
  t.deepEqual(workload.running, [task!, other!]);
  t.is(workload.surplus, other);
});
