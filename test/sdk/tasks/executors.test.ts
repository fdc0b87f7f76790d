import test from "ava";
import { executorError, groupExecutorError } from "../../../src/core/validation/executor.ts";
import { commandTask, executorTask, fits, type Resource, scalarResource, type TaskInfo, taskGroup, Value_Type } from "../../../src/sdk/index.ts";
import { Offer } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const offerOf = (cpus: number, ...more: Resource[]): Offer =>
  Offer.fromPartial({ resources: [scalarResource("cpus", cpus), scalarResource("mem", 4_096), scalarResource("disk", 4_096), ...more] });
const set = (name: string, ...item: string[]): Resource => ({ name, type: Value_Type.SET, set: { item }, reservations: [] });
const needing = (...resources: Resource[]): Partial<TaskInfo> => ({ resources: [scalarResource("cpus", 1), ...resources] });

test("executorTask builds a task with a valid executor and no command", (t) => {
  const task = executorTask({ id: "t", data: "input", executor: { id: "e", command: "./work", env: { A: "b" } } });
  t.is(task.command, undefined);
  t.is(Buffer.from(task.data!).toString(), "input");
  t.like(task.executor, { executorId: { value: "e" }, command: { value: "./work", environment: { variables: [{ name: "A", value: "b" }] } } });
  t.is(executorError(task.executor!, "f"), undefined);
});

test("taskGroup gives each group a valid executor of its own", (t) => {
  const [first, second] = [1, 2].map(() => taskGroup({ tasks: [commandTask({ command: "true" })] }).executor!);
  t.is(groupExecutorError(first!) ?? executorError(first!, "f"), undefined);
  t.notDeepEqual(first!.executorId, second!.executorId);
});

test("fits gives the items of a set to one task, if the offer has them all", (t) => {
  const offer = offerOf(4, set("disks", "a"), set("disks", "b"), set("cards", "c"));
  t.is(fits(offer, needing(set("disks", "a", "b"))), 1);
  t.is(fits(offer, needing(set("disks", "a", "c"))), 0);
  t.is(fits(offer, needing(set("tapes", "a"))), 0);
  t.is(fits(offer, needing(set("disks"))), 4);
});

test("fits counts a custom executor once, unless it is already running", (t) => {
  const task = executorTask({ cpus: 1, executor: { id: "e", command: "./work", cpus: 2 } });
  t.deepEqual(
    [1, 2, 3, 5].map((cpus) => fits(offerOf(cpus), task)),
    [0, 0, 1, 3],
  );
  t.is(fits({ ...offerOf(5), executorIds: [{ value: "e" }] }, task), 5);
});

test("fits counts all tasks of a group and its executor", (t) => {
  const group = taskGroup({ tasks: [needing(), needing()], executor: { cpus: 0.5 } });
  t.deepEqual(
    [2, 2.5, 5].map((cpus) => fits(offerOf(cpus), group)),
    [0, 1, 2],
  );
  const offer = offerOf(8, set("disks", "a", "b"));
  t.is(fits(offer, taskGroup({ tasks: [needing(set("disks", "a")), needing(set("disks", "b"))] })), 1);
  t.is(fits(offer, taskGroup({ tasks: [needing(set("disks", "a")), needing(set("disks", "a"))] })), 0);
});
