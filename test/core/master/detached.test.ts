/** 10.5: a framework that left its tasks to the cluster ends with them. */
import test from "ava";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Cluster } from "./kit/cluster.ts";

const HOUR = 3_600_000;

/** Its task runs, and it has gone, for ten years at most. */
function left(detached = true) {
  const cluster = new Cluster();
  const agent = cluster.agent();
  const framework = cluster.framework();
  Object.assign(framework, { failoverTimeout: 10 * 365 * 24 * 3_600, detached });
  framework.subscribe();
  framework.launch(agent, "t1");
  agent.run("t1");
  framework.disconnect();
  const standing = (): string | undefined => cluster.tables.frameworks.get(framework.id)?.standing?.$case;
  return { cluster, agent, framework, standing };
}

/** Lets time pass while the agent answers. */
function pass({ cluster, agent }: ReturnType<typeof left>, ms: number): void {
  for (let passed = 0; passed < ms; passed += 10_000) {
    cluster.advance(10_000);
    agent.answer();
  }
}

test("10.5 a detached framework stays while a task of it runs, and ends, acknowledged, with the last one", (t) => {
  const world = left();
  const { cluster, agent, standing } = world;
  cluster.checking = false;
  pass(world, HOUR);
  t.is(standing(), "disconnectedAt");
  t.deepEqual(agent.told("kill"), []);
  const { status } = agent.update("t1", TaskState.TASK_FAILED);
  t.false(agent.told("acknowledge").some(({ uuid }) => Buffer.compare(uuid, status!.uuid!) === 0));
  pass(world, 120_000);
  t.is(standing(), "removedAt");
  t.deepEqual(agent.told("kill"), []);
  // Its agents are told to say what nobody acknowledged.
  t.is(agent.told("resendUpdates").length, 1);
  agent.say({ launchId: cluster.task("t1")!.launchId, seq: 2, status, latestState: TaskState.TASK_FAILED, traceparent: "" });
  t.deepEqual(agent.told("acknowledge").at(-1)!.uuid, status!.uuid);
  agent.forget("t1");
  t.is(cluster.past("t1")!.state, TaskState.TASK_FAILED);
});

test("10.5 any other framework keeps its time, and a detached one the time to find the next leader", (t) => {
  const other = left(false);
  other.agent.update("t1", TaskState.TASK_FINISHED);
  pass(other, 300_000);
  t.is(other.standing(), "disconnectedAt");
  const { cluster, agent, framework, standing } = left();
  agent.update("t1", TaskState.TASK_FINISHED);
  framework.subscribe();
  cluster.failover();
  cluster.advance(300_000);
  t.is(standing(), "disconnectedAt");
  framework.subscribe();
  t.is(standing(), "subscribed");
});

test("10.5 what ran on an agent that is gone for good holds no detached framework", (t) => {
  const { cluster, agent, standing } = left();
  cluster.advance(61_000);
  cluster.step({ kind: "operator", token: 1, caller: { principal: "" }, request: { call: { $case: "markAgentGone", value: { agentId: agent.id } }, allowStale: false } });
  cluster.advance(180_000);
  t.is(standing(), "removedAt");
  t.is(cluster.past("t1")!.state, TaskState.TASK_GONE_BY_OPERATOR);
});
