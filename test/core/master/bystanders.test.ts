/** The leader's reactions in docs/reference/reactions.md, on an agent with the tasks of two frameworks. */
import test from "ava";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { task } from "./kit/framework-double.ts";
import { Scenario } from "./kit/scenario.ts";

function shared() {
  const s = new Scenario();
  const agent = s.agent();
  const frameworks = ["affected", "bystander"].map((taskId) => {
    const framework = s.subscribe({ failoverTimeout: 60 });
    framework.accept([task(taskId, agent.id)], undefined, 3_600);
    agent.update(taskId, TaskState.TASK_RUNNING);
    return framework;
  });
  const [affected] = agent.held.keys();
  const killed = () => [...new Set(agent.received("kill").map(({ launchId }) => launchId))];
  return { s, agent, frameworks, affected, killed };
}

test("a framework's failover timeout kills only its own tasks", (t) => {
  const { s, frameworks, affected, killed } = shared();
  frameworks[0].disconnect();
  s.advance(55_000);
  t.deepEqual(killed(), []);
  s.advance(10_000);
  t.deepEqual([killed(), s.taskRow("bystander").state], [[affected], TaskState.TASK_RUNNING]);
});

test("a task that was reported as ended is killed when it reappears, and its neighbour is not", (t) => {
  const { s, agent, affected, killed } = shared();
  const lost = agent.held.get(affected);
  agent.held.delete(affected);
  agent.restartAndList();
  agent.held.set(affected, lost);
  agent.restartAndList();
  t.deepEqual([killed(), s.taskRow("bystander").state], [[affected], TaskState.TASK_RUNNING]);
});

test("a change of leader kills no task", (t) => {
  const { s, agent, frameworks, killed } = shared();
  s.failover();
  agent.restartAndList();
  for (const framework of frameworks) framework.resubscribe();
  s.advance(120_000);
  t.deepEqual([killed(), agent.confirmed, s.taskRow("bystander").state], [[], true, TaskState.TASK_RUNNING]);
});
