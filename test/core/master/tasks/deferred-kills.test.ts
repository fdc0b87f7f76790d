import test from "ava";
import { MAX_DEFERRED_KILLS } from "../../../../src/core/master/tasks/deferred-kills.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { confirmedAgent, running } from "../kit/scenes.ts";

const restoreTo = (generation) => ({ generation, lastEpochBefore: { generation: generation - 1, revision: 50 } });

/** The restored backup lacks the running task t1, and its agent has become unreachable. */
function restoredWithoutTask() {
  const { s, agent, framework } = running();
  const { launchId } = s.taskRow("t1");
  s.tables.apply({ table: "tasks", id: launchId, record: undefined });
  s.failover(restoreTo(2));
  framework.resubscribe();
  s.advance(80_000);
  return { s, agent, framework, launchId };
}

function reconnect(agent) {
  agent.connect();
  agent.report();
  agent.report({ listed: true }, true);
}

test("6.4 the kill of a task that the backup lacks survives a failover, and reaches the returning agent", (t) => {
  const { s, agent, framework, launchId } = restoredWithoutTask();
  t.is(framework.kill("t1", agent.id).code, 202);
  t.is(framework.receivedStates("t1").at(-1), "UNREACHABLE");
  s.failover();
  reconnect(agent);
  t.like(agent.received("kill"), [{ launchId, ownGrace: true }]);
  t.is(s.agentRow(agent).deferredKills, undefined);
});

test("6.4 a repeated deferred kill is stored only if it shortens the grace period", (t) => {
  const { s, agent, framework } = restoredWithoutTask();
  for (const graceMs of [9_000, 9_000, 1_000, 5_000]) framework.kill("t1", agent.id, graceMs);
  t.is(s.agentRow(agent).deferredKills.kills.length, 2);
  reconnect(agent);
  t.deepEqual(
    agent.received("kill").map(({ graceMs }) => graceMs),
    [1_000],
  );
});

for (const order of ["before", "after"]) {
  test(`6.4 a kill ${order} its task id is used again elsewhere ends only the task on the named agent`, (t) => {
    const { s, agent, framework, launchId } = restoredWithoutTask();
    if (order === "before") framework.kill("t1", agent.id);
    const other = confirmedAgent(s, "b");
    framework.launch(other, "t1");
    if (order === "after") framework.kill("t1", agent.id);
    reconnect(agent);
    t.like(agent.received("kill"), [{ launchId }]);
    t.like(s.taskRow("t1"), { agentId: other.id, kill: undefined });
  });
}

test("6.4 a deferred kill spares another framework's task with the same id", (t) => {
  const { s, agent } = restoredWithoutTask();
  t.is(s.subscribe({ name: "other" }).kill("t1", agent.id).code, 202);
  reconnect(agent);
  t.true(agent.confirmed);
  t.deepEqual(agent.received("kill"), []);
});

test("6.4 another restore voids a deferred kill", (t) => {
  const { s, agent, framework } = restoredWithoutTask();
  framework.kill("t1", agent.id);
  s.failover(restoreTo(3));
  reconnect(agent);
  t.true(agent.confirmed);
  t.deepEqual(agent.received("kill"), []);
});

test("6.4 a framework at its limit of deferred kills is refused, and another is not", (t) => {
  const { s, agent, framework, launchId } = restoredWithoutTask();
  const other = s.subscribe({ name: "other" });
  for (let i = 0; i < MAX_DEFERRED_KILLS; i++) t.is(other.kill(`x${i}`, agent.id).code, 202);
  t.is(other.kill("one-more", agent.id).code, 400);
  t.is(other.kill("x0", agent.id).code, 202);
  t.is(framework.kill("t1", agent.id).code, 202);
  reconnect(agent);
  t.like(agent.received("kill"), [{ launchId }]);
});

test("6.4 without a restore, the kill of an unknown task on an unreachable agent is not stored", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(80_000);
  t.is(framework.kill("t2", agent.id).code, 202);
  t.deepEqual(framework.receivedStates("t2"), ["UNREACHABLE"]);
  t.is(s.agentRow(agent).deferredKills, undefined);
});

test("6.4 a deferred kill is refused while etcd is nearly full, and its retry is stored", (t) => {
  const { s, agent, framework, launchId } = restoredWithoutTask();
  s.step({ kind: "nearlyFull", reason: "81 of 100 bytes" });
  t.deepEqual(framework.kill("t1", agent.id), { code: 503, message: "81 of 100 bytes" });
  s.step({ kind: "nearlyFull", reason: "" });
  t.is(framework.kill("t1", agent.id).code, 202);
  reconnect(agent);
  t.like(agent.received("kill"), [{ launchId }]);
});

test("6.4 a deferred kill outlasts the pruning of idle agents", (t) => {
  const { s, agent, framework, launchId } = restoredWithoutTask();
  const row = s.agentRow(agent);
  framework.kill("t1", agent.id);
  s.checking = false;
  for (let i = 0; i <= limits.idleAgents; i++) {
    const standing = { $case: "unreachableAt", value: row.standing.value + 1 + i };
    s.tables.apply({ table: "agents", id: `idle-${i}`, record: { ...row, registrationNonce: `idle-${i}`, standing } });
  }
  for (let second = 0; second < 100; second++) s.advance(1_000);
  t.false(s.tables.agents.has("idle-0"));
  reconnect(agent);
  t.like(agent.received("kill"), [{ launchId }]);
});
