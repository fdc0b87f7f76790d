/** 7.1: an end that its framework has not acknowledged its way to is so for operators, wherever they look. */
import { ANONYMOUS } from "../../../../src/core/model/access/caller.ts";
import test from "ava";
import { finishedTasks } from "../../../../src/core/registry/lookup.ts";
import { statusView, taskView } from "../../../../src/core/views/records.ts";
import { read, snapshotEvents, type OperatorCall } from "../../../../src/core/views/queries.ts";
import { stateName } from "../../../../src/core/model/task-state.ts";
import type { OperatorEvent, TaskView } from "../../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, confirmedAgent, running } from "../kit/scenes.ts";

const everybody = { policy: {}, caller: ANONYMOUS };

/** Its framework has not acknowledged that it is being killed, and it was killed. */
function killed() {
  const { s, agent, framework } = running();
  agent.update("t1", TaskState.TASK_KILLING);
  agent.resendUpdate(TaskState.TASK_KILLED);
  return { s, agent, framework };
}

/** What each view says of the only task. */
function views({ state, tables, words }: Scenario): Record<string, unknown> {
  const say = ({ shownState, finished }: TaskView): string => `${stateName(shownState as TaskState)}${finished ? ", finished" : ""}`;
  const ask = (call: OperatorCall): string[] => {
    const answer = read(tables, call, everybody, state);
    return answer !== undefined && "$case" in answer && answer.$case === "tasks" ? answer.value.tasks.map(say) : [];
  };
  const told = (events: readonly OperatorEvent[]): string[] => events.flatMap(({ event }) => (event?.$case === "task" ? [say(event.value)] : []));
  return {
    list: ask({ $case: "listTasks", value: { frameworkId: "", agentId: "", finished: true, limit: 0 } }),
    get: ask({ $case: "getTask", value: { id: "t1" } }),
    snapshot: told(snapshotEvents(state.tables, state, undefined, 1_000, everybody).events),
    news: told(words.flatMap((word) => (word.kind === "notice" ? [word.event] : []))).at(-1),
    status: statusView(tables, state).tasks,
  };
}

function order(s: Scenario, call: OperatorCall): void {
  s.step({ kind: "operator", token: 1, caller: { principal: "" }, request: { call, allowStale: false } });
}

test("7.1, I24, I25 lists, counts, news and snapshots show an end at once; its framework hears of it in turn", (t) => {
  const { s, framework } = killed();
  const end = "TASK_KILLED, finished";
  t.deepEqual(views(s), { list: [end], get: [end], snapshot: [end], news: end, status: { TASK_KILLED: 1 } });
  t.false(framework.receivedStates("t1").includes("KILLED"));
  order(s, { $case: "killTask", value: { id: "t1" } });
  t.like(s.output.at(-1), { kind: "operatorRefusal", message: "task t1 has already ended" });
});

test("what is known to have ended stays so when its agent is lost, and in history", (t) => {
  const { s, agent } = killed();
  agent.disconnect();
  s.advance(80_000);
  t.is(s.agentRow(agent).standing!.$case, "unreachableAt");
  const end = "TASK_KILLED, finished";
  t.like(views(s), { list: [end], get: [end], snapshot: [end], news: end, status: { TASK_KILLED: 1 } });
  order(s, { $case: "markAgentGone", value: { agentId: agent.id } });
  s.advance(24 * 3_600_000);
  t.is(s.taskRow("t1"), undefined);
  const [past] = [...finishedTasks(s.tables)].map((record) => taskView(s.tables, record, true));
  t.is(past?.shownState, TaskState.TASK_KILLED);
  t.is(past?.record?.state, TaskState.TASK_GONE_BY_OPERATOR, "as its framework was told");
});

test("4.1 what is lost with its agent is shown with what the master concludes, and kept so", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  s.subscribe(AWARE).launch(agent, "t1");
  agent.run("t1");
  const last = () => taskView(s.tables, s.taskRow("t1")!).record!;
  t.is(last().status?.state, TaskState.TASK_RUNNING);
  agent.disconnect();
  s.advance(80_000);
  t.like(last().status, { state: TaskState.TASK_UNREACHABLE, message: "Its agent is unreachable" });
  order(s, { $case: "markAgentGone", value: { agentId: agent.id } });
  const { status, times } = last();
  t.like(status, { state: TaskState.TASK_GONE_BY_OPERATOR, message: "An operator declared its agent gone" });
  t.deepEqual(
    times!.states.map(({ state }) => state),
    [TaskState.TASK_RUNNING, TaskState.TASK_GONE_BY_OPERATOR],
  );
  s.advance(180_000);
  t.deepEqual(s.historyRow("t1")!.status, status);
});

test("the results of health checks do not move a task's start time", (t) => {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  s.subscribe(AWARE).launch(agent, "t1");
  agent.hold("t1");
  for (const timestamp of [10, 20, 30]) agent.update("t1", TaskState.TASK_RUNNING, { timestamp, healthy: timestamp !== 20 });
  t.like(taskView(s.tables, s.taskRow("t1")!).record, { status: { timestamp: 30 }, times: { runningMs: 10_000, states: [{ atMs: 10_000 }] } });
});
