/** A task that never starts takes its group and its idle executor with it, whichever prefix of the leader's writes commits (3.8, 6.8, 6.9). */
import test from "ava";
import {
  type ExecutorInfo,
  ExecutorInfo_Type as ExecutorType,
  Offer_Operation_Type as OperationType,
  TaskState,
  TaskStatus_Source as Source,
} from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { type FrameworkDouble, scalar, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

const resources = [scalar("cpus", 0.5), scalar("mem", 32), scalar("disk", 10)];
const CUSTOM: ExecutorInfo = { executorId: { value: "e" }, command: { value: "./run", uris: [], arguments: [] }, resources };
const DEFAULT: ExecutorInfo = { executorId: { value: "e" }, type: ExecutorType.DEFAULT, resources };

interface Group {
  readonly s: Scenario;
  readonly agent: AgentDouble;
  readonly framework: FrameworkDouble;
  /** Launch ids by task id. The executor is `e`. */
  readonly ids: Record<string, string>;
}

/** Launches a group, of which the agent receives only the launches in `received`. */
function launch(executor: ExecutorInfo, taskIds: readonly string[], received: readonly string[]): Group {
  const s = new Scenario();
  const agent = s.agent({ resources: "cpus:8;mem:4096;disk:1000" });
  const framework = s.subscribe();
  const launchGroup = { executor, taskGroup: { tasks: taskIds.map((id) => task(id, agent.id)) } };
  framework.operate([{ type: OperationType.LAUNCH_GROUP, launchGroup }], [framework.offer().id!.value!]);
  const ids = Object.fromEntries(agent.of("launch").map(({ task: info, launchId }) => [info!.taskId?.value ?? "e", launchId]));
  for (const [id, launchId] of Object.entries(ids)) if (!received.includes(id)) agent.held.delete(launchId);
  if (received.includes("e")) agent.update(undefined, TaskState.TASK_RUNNING);
  return { s, agent, framework, ids };
}

function kill({ framework }: Group, taskId: string): void {
  framework.call({ type: Call_Type.KILL, kill: { taskId: { value: taskId } } });
}

function failOver({ s, agent }: Group): void {
  s.failover();
  agent.connect();
  s.settle();
}

/** Returns the tasks and the executor that have a kill mark or have ended. */
function stopped({ s, ids }: Group): string[] {
  return Object.keys(ids).filter((id) => {
    const row = s.tables.tasks.get(ids[id]!);
    return row === undefined || row.kill !== undefined || ![TaskState.TASK_STAGING, TaskState.TASK_RUNNING].includes(row.latestState);
  });
}

/** Runs `act`, and returns one function for each of its atoms, newest first, that undoes the atom. */
function undoable({ s }: Group, act: () => void): (() => void)[] {
  const first = s.steps.length;
  act();
  const atoms = s.steps.slice(first).flatMap(({ undo }) => undo);
  return atoms.toReversed().map((changes) => () => changes.forEach((change) => s.tables.apply(change)));
}

const reports: Record<string, (group: Group) => void> = {
  "the agent does not have the killed task": (group) => {
    const { s, agent, ids } = group;
    agent.held.delete(ids["b"]!);
    s.step({ kind: "agentForgot", session: agent.session, launchIds: [ids["b"]!] });
  },
  "the agent refuses the task": ({ agent }) => void agent.update("b", TaskState.TASK_DROPPED, { source: Source.SOURCE_AGENT }),
};

for (const [name, report] of Object.entries(reports)) {
  for (const [taskIds, marked] of [
    [
      ["a", "b", "c"],
      ["a", "c"],
    ],
    [["b"], ["e"]],
  ] as const) {
    test(`6.9 if ${name}, its end is committed after the kill marks of ${marked.join(" and ")}`, (t) => {
      const group = launch(DEFAULT, taskIds, ["e", ...taskIds]);
      kill(group, "b");
      const [undoLast] = undoable(group, () => report(group));
      t.not(group.s.tables.tasks.get(group.ids["b"]!)!.latestState, TaskState.TASK_STAGING);
      undoLast!();
      t.is(group.s.tables.tasks.get(group.ids["b"]!)!.latestState, TaskState.TASK_STAGING);
      t.deepEqual(stopped(group).sort(), [...marked, "b"].sort());
    });
  }
}

const settlements = [
  { name: "a group that the agent never received", executor: CUSTOM, taskIds: ["a", "b", "c"], received: ["e"], expected: ["a", "b", "c"] },
  { name: "a group that the agent received in part", executor: CUSTOM, taskIds: ["a", "b"], received: ["e", "a"], expected: ["a", "b"] },
  { name: "a custom executor that the agent never received", executor: CUSTOM, taskIds: ["b"], received: [], expected: ["e", "b"] },
  { name: "a default executor that never received a task", executor: DEFAULT, taskIds: ["b"], received: ["e"], expected: ["e", "b"] },
];

for (const { name, executor, taskIds, received, expected } of settlements) {
  test(`6.9 after any prefix of a settlement, the next leader stops ${name}`, (t) => {
    for (let lost = 0, atoms = 1; lost <= atoms; lost += 1) {
      const group = launch(executor, taskIds, received);
      group.agent.disconnect();
      kill(group, "b");
      const undo = undoable(group, () => group.agent.connect());
      atoms = undo.length;
      t.true(atoms >= 2);
      for (const undoAtom of undo.slice(0, lost)) undoAtom();
      failOver(group);
      t.deepEqual(stopped(group), expected, `${lost} of ${atoms} atoms were lost`);
    }
  });
}

test("6.9 a leader kills a task whose group lost a member under an older version, even if that row is gone", (t) => {
  const group = launch(CUSTOM, ["a", "b"], ["e", "a"]);
  group.s.tables.apply({ table: "tasks", id: group.ids["b"]!, record: undefined });
  failOver(group);
  t.deepEqual(
    group.agent.of("kill").map(({ launchId }) => launchId),
    [group.ids["a"]],
  );
});

test("6.9 a staging task is kept if the missing member of its group has finished", (t) => {
  const group = launch(CUSTOM, ["a", "b"], ["e", "a", "b"]);
  group.framework.acknowledge(group.agent.update("b", TaskState.TASK_FINISHED));
  failOver(group);
  t.true(group.agent.confirmed);
  t.deepEqual(stopped(group), ["b"]);
});

test("6.8 a custom executor that its agent has accepted is kept without a task", (t) => {
  const group = launch(CUSTOM, ["b"], ["e"]);
  const { s, ids } = group;
  s.tables.apply({ table: "tasks", id: ids["b"]!, record: undefined });
  s.tables.apply({ table: "tasks", id: ids["e"]!, record: { ...s.tables.tasks.get(ids["e"]!)!, latestState: TaskState.TASK_STAGING } });
  failOver(group);
  t.true(group.agent.confirmed);
  t.deepEqual(stopped(group), ["b"]);
});

test("9.2 a complete group that is still staging is confirmed by its digest", (t) => {
  const group = launch(DEFAULT, ["a", "b"], ["e", "a", "b"]);
  failOver(group);
  t.true(group.agent.confirmed);
  t.deepEqual(group.agent.of("listWanted"), []);
});
