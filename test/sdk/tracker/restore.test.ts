/** How a master answers the repeated kills of a tracker, mainly after a restore of etcd. */
import test from "ava";
import { TaskState, TaskTracker } from "../../../src/sdk/index.ts";
import { FrameworkInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Scenario } from "../../core/master/kit/scenario.ts";
import { DirectConnection } from "../../frameworks/kit/direct-connection.ts";
import { domainOf } from "../../frameworks/kit/scripted-agent.ts";
import { reconciled } from "./fixtures.ts";

const RETRY_MS = 10;

test("5.4 the kill of a task that the backup lacks waits only for the task's own agent", (t) => {
  const scenario = new Scenario({ settings: { domain: domainOf("home") } });
  const returning = scenario.agent({ hostname: "h1" });
  const missing = scenario.agent({ hostname: "h2" });
  const info = FrameworkInfo.fromPartial({ id: { value: "f" }, name: "tracker", user: "u", principal: "owner", failoverTimeout: 600 });
  const connection = new DirectConnection(scenario, info);
  connection.subscribe();
  scenario.failover({ generation: 7 });
  connection.subscribe();
  returning.connect();

  const tracker = new TaskTracker({ suppress: false, retryMs: RETRY_MS, retainEnded: true });
  tracker.adopt("lost", { taskId: "lost", agentId: returning.id });
  tracker.adopt("unheard", { taskId: "unheard", agentId: missing.id });
  for (const taskId of ["lost", "unheard"]) {
    tracker.handle(reconciled(taskId, TaskState.TASK_STAGING));
    tracker.kill(taskId);
  }
  for (const now of [0, RETRY_MS]) {
    for (const call of tracker.take(now).calls) connection.send(call);
    for (const event of connection.inbox.splice(0)) if (event.type === "update") tracker.handle(event);
  }
  t.like([tracker.get("lost"), tracker.get("unheard")], [{ phase: "ended" }, { phase: "killing" }]);
});

test("a lost kill is repeated successfully even if the task was adopted with a wrong agent id", (t) => {
  const scenario = new Scenario();
  const [agent, other] = [scenario.agent({ hostname: "h1" }), scenario.agent({ hostname: "h2" })];
  const framework = scenario.subscribe({ failoverTimeout: 60 });
  framework.launch(agent, "t");

  const tracker = new TaskTracker({ suppress: false, retryMs: RETRY_MS });
  tracker.adopt("t", { taskId: "t", agentId: other.id });
  tracker.handle(reconciled("t", TaskState.TASK_RUNNING));
  tracker.kill("t");
  // The first kill never reaches the master.
  tracker.take(0);
  for (const now of [100 * RETRY_MS, 200 * RETRY_MS]) {
    const { taskId, agentId } = tracker.take(now).calls.find((call) => call.type === "kill")!;
    framework.call({ type: Call_Type.KILL, kill: { taskId: { value: taskId }, agentId: agentId === undefined ? undefined : { value: agentId } } });
  }
  t.is(agent.of("kill").length, 1);
});
