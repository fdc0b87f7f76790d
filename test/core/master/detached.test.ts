/** 10.5: a framework that left its tasks to the cluster ends with them. */
import test from "ava";
import { DETACHED_LABEL } from "../../../src/core/model/labels.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Scenario } from "./kit/scenario.ts";
import { AWARE, confirmedAgent } from "./kit/scenes.ts";

const HOUR = 3_600_000;

/** Its task runs, and it has gone, for ten years at most. */
function left(detached = true) {
  const s = new Scenario();
  const agent = confirmedAgent(s);
  const labels = detached ? [{ key: DETACHED_LABEL, value: "" }] : [];
  const framework = s.subscribe({ ...AWARE, failoverTimeout: 10 * 365 * 24 * 3_600, labels: { labels } });
  framework.launch(agent, "t1");
  agent.run("t1");
  framework.disconnect();
  const standing = (): string | undefined => s.tables.frameworks.get(framework.id)?.standing?.$case;
  return { s, agent, framework, standing };
}

/** Lets time pass while the agent answers. */
function pass({ s, agent }: ReturnType<typeof left>, ms: number): void {
  for (let passed = 0; passed < ms; passed += 10_000) {
    s.advance(10_000);
    agent.pong();
  }
}

test("10.5 a detached framework stays while a task of it runs, and ends, acknowledged, with the last one", (t) => {
  const world = left();
  const { s, agent, standing } = world;
  s.checking = false;
  pass(world, HOUR);
  t.is(standing(), "disconnectedAt");
  t.deepEqual(agent.received("kill"), []);
  const status = agent.update("t1", TaskState.TASK_FAILED);
  t.false(agent.received("acknowledge").some(({ uuid }) => Buffer.compare(uuid, status.uuid!) === 0));
  pass(world, 120_000);
  t.is(standing(), "removedAt");
  t.deepEqual(agent.received("kill"), []);
  // Its agents are told to say what nobody acknowledged.
  t.is(agent.received("resendUpdates").length, 1);
  agent.resendUpdate();
  t.deepEqual(agent.received("acknowledge").at(-1)!.uuid, status.uuid);
  t.true(agent.received("acknowledge").at(-1)!.byMaster, "it must not renew a lease");
  agent.forget("t1");
  t.is(s.historyRow("t1")!.state, TaskState.TASK_FAILED);
});

test("10.5 any other framework keeps its time, and a detached one the time to find the next leader", (t) => {
  const other = left(false);
  other.agent.update("t1", TaskState.TASK_FINISHED);
  pass(other, 300_000);
  t.is(other.standing(), "disconnectedAt");
  const { s, agent, framework, standing } = left();
  agent.update("t1", TaskState.TASK_FINISHED);
  framework.resubscribe();
  s.failover();
  s.advance(300_000);
  t.is(standing(), "disconnectedAt");
  framework.resubscribe();
  t.is(standing(), "subscribed");
});

test("10.5 what ran on an agent that is gone for good holds no detached framework", (t) => {
  const { s, agent, standing } = left();
  s.advance(61_000);
  s.step({ kind: "operator", token: 1, caller: { principal: "" }, request: { call: { $case: "markAgentGone", value: { agentId: agent.id } }, allowStale: false } });
  s.advance(180_000);
  t.is(standing(), "removedAt");
  t.is(s.historyRow("t1")!.state, TaskState.TASK_GONE_BY_OPERATOR);
});
