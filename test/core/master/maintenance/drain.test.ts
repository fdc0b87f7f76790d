import test from "ava";
import { copyLabel } from "../../../../src/core/model/volumes/copy-labels.ts";
import { fromMilliseconds } from "../../../../src/core/model/duration.ts";
import { wallClock } from "../../../../src/core/master/state/state.ts";
import { type Call_DrainAgent, Call_Type as CallType } from "../../../../src/wire/gen/mesos/v1/master/master.ts";
import {
  DrainState,
  FrameworkInfo_Capability_Type as Capability,
  Offer_Operation_Type as OperationType,
  Resource_ReservationInfo_Type as ReservationType,
  TaskState,
  TaskStatus_Reason as Reason,
} from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { scalar, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";
import { drain, failover, grpc, HOST, inverseOffers, mesos, query, rescinded, running, schedule, windowOf, type World } from "./kit.ts";

const mesosDrain = (s: Scenario, value: string, more: Call_DrainAgent = {}): string =>
  mesos(s, { type: CallType.DRAIN_AGENT, drainAgent: { agentId: { value }, ...more } });
const reactivate = (s: Scenario, value: string): string => mesos(s, { type: CallType.REACTIVATE_AGENT, reactivateAgent: { agentId: { value } } });
const drainState = (s: Scenario): DrainState | undefined => query(s, "agents").getAgents?.agents[0]?.drainInfo?.state;

test("17.4 DRAIN_AGENT kills immediately, and the agent is drained once the ends are acknowledged", (t) => {
  const { s, agent, framework } = running({}, { killPolicy: { gracePeriod: fromMilliseconds(60_000) } });
  t.is(mesosDrain(s, agent.id, { maxGracePeriod: { seconds: 10n } }), "200");
  t.is(framework.offers.size, 0);
  t.like(agent.of("kill"), [{ graceMs: 10_000 }]);
  t.deepEqual(inverseOffers(framework), []);
  t.like(query(s, "agents").getAgents?.agents[0], { deactivated: true, drainInfo: { config: { maxGracePeriod: fromMilliseconds(10_000) } } });
  t.is(reactivate(s, agent.id), "400 Agent is still in the DRAINING state");
  agent.update("t", TaskState.TASK_KILLED);
  t.like(framework.update(), { state: TaskState.TASK_KILLED, reason: Reason.REASON_AGENT_DRAINING });
  s.advance(5_000);
  t.is(drainState(s), DrainState.DRAINING);
  framework.acknowledge();
  t.is(drainState(s), DrainState.DRAINED);
  t.is(reactivate(s, agent.id), "200");
  t.is(drainState(s), undefined);
  t.is(framework.offers.size, 1);
});

test("17.4 an invalid DRAIN_AGENT changes nothing", (t) => {
  const { s, agent } = running();
  t.is(mesosDrain(s, "nobody"), "400 Unknown agent");
  t.is(mesosDrain(s, agent.id, { maxGracePeriod: { seconds: -1n } }), "400 'drain_agent.max_grace_period' is negative");
  t.regex(drain(s, agent.id, { deadlineMs: 1e15 }), /^invalid: 'deadline_ms'/);
  schedule(s, windowOf([HOST]));
  t.regex(mesosDrain(s, agent.id), /^400 Agent .* is part of a maintenance schedule/);
  t.like(s.tables.agents.get(agent.id), { deactivated: false, drain: undefined });
  t.regex(drain(s, agent.id), /is draining$/, "gRPC drains a scheduled agent");
});

test("17.5 the cap never lengthens a grace period, and shortens that of an earlier kill", (t) => {
  const { s, agent, framework } = running({}, { killPolicy: { gracePeriod: fromMilliseconds(20_000) } });
  framework.kill("t");
  drain(s, agent.id, { maxGraceMs: 30_000 });
  drain(s, agent.id, { maxGraceMs: 1_000 });
  t.deepEqual(
    agent.of("kill").map(({ graceMs }) => graceMs),
    [20_000, 1_000],
  );
  agent.update("t", TaskState.TASK_KILLED);
  t.is(framework.update().reason, undefined, "the framework ordered this kill");
});

for (const [isAware, state] of [
  [true, TaskState.TASK_GONE_BY_OPERATOR],
  [false, TaskState.TASK_KILLED],
] as const) {
  test(`17.5 with mark_gone, the agent is gone once it is drained; PARTITION_AWARE: ${isAware}`, (t) => {
    const { s, agent, framework } = running({ capabilities: isAware ? [{ type: Capability.PARTITION_AWARE }] : [] });
    mesosDrain(s, agent.id, { markGone: true });
    const killed = agent.update("t", TaskState.TASK_KILLED);
    t.like(framework.update(), { state, reason: Reason.REASON_AGENT_DRAINING });
    s.failover();
    framework.subscribe();
    agent.connect();
    agent.say("t", killed, 2);
    t.like(framework.update(), { state, uuid: killed.uuid });
    framework.acknowledge();
    t.is(s.tables.agents.get(agent.id)?.standing?.$case, "goneAt");
    t.is(mesosDrain(s, agent.id), "400 Unknown agent");
    t.regex(grpc(s, { $case: "setAgentActive", value: { agentId: agent.id, active: true } }), /marked as gone, so it is never offered again/);
  });
}

test("17.4 a drain with a deadline sends inverse offers, and kills nothing before the time that they name", (t) => {
  const { s, agent, framework } = running();
  s.advance(300);
  drain(s, agent.id, { deadlineMs: 60_000 });
  t.is(framework.offers.size, 0);
  t.like(inverseOffers(framework), [{ unavailability: { start: fromMilliseconds(wallClock(s.state, s.now) + 60_000) } }]);
  t.like(s.operator({ $case: "explainOffers", value: { frameworkId: framework.id } }), {
    response: { answer: { value: { explanations: [{ reason: "draining" }] } } },
  });
  s.advance(59_999);
  t.deepEqual(agent.of("kill"), []);
  s.advance(1_001);
  t.is(agent.of("kill").length, 1);
});

test("17.4 a drain ends before its deadline if the frameworks move their tasks", (t) => {
  const { s, agent, framework } = running();
  drain(s, agent.id, { deadlineMs: 60_000 });
  framework.kill("t");
  agent.update("t", TaskState.TASK_KILLED);
  framework.acknowledge();
  t.is(drainState(s), DrainState.DRAINED);
  t.is(rescinded(framework).length, 1);
  t.is(s.tables.agents.drains.get("waiting") ?? 0, 0);
});

test("17.4 a repeated drain can bring the deadline forward, but not postpone it", (t) => {
  const { s, agent, framework } = running();
  drain(s, agent.id, { deadlineMs: 60_000 });
  drain(s, agent.id, { deadlineMs: 600_000 });
  t.is(inverseOffers(framework).length, 1);
  drain(s, agent.id, { deadlineMs: 10_000 });
  t.is(inverseOffers(framework).length, 2);
  s.advance(10_000);
  t.is(agent.of("kill").length, 1);
});

test("17.4 a cancelled drain kills nothing, and leaves the agent deactivated", (t) => {
  const { s, agent, framework } = running();
  drain(s, agent.id, { deadlineMs: 10_000 });
  t.regex(grpc(s, { $case: "setAgentActive", value: { agentId: agent.id, active: true } }), /^conflict: .* --cancel$/);
  t.regex(grpc(s, { $case: "cancelDrain", value: { agentId: agent.id } }), /is cancelled/);
  s.advance(60_000);
  t.is(rescinded(framework).length, 1);
  t.deepEqual([agent.of("kill").length, framework.offers.size], [0, 0]);
  t.is(reactivate(s, agent.id), "200");
  t.is(framework.offers.size, 1);
});

test("17.6 the next leader keeps the deadline of a drain", (t) => {
  const world = running();
  const { s, agent, framework } = world;
  drain(s, agent.id, { deadlineMs: 60_000 });
  s.advance(40_000);
  failover(world);
  t.deepEqual(inverseOffers(framework)[1]?.unavailability, inverseOffers(framework)[0]?.unavailability);
  s.advance(19_999);
  t.deepEqual([agent.of("kill").length, framework.offers.size], [0, 0]);
  s.advance(1);
  t.is(agent.of("kill").length, 1);
});

test("17.6 the next leader kills the tasks of a drain that was stored just before the failover", (t) => {
  const world = running();
  const { s, agent } = world;
  s.operator({ $case: "drainAgent", value: { agentId: agent.id, markGone: false, deadlineMs: 0 } });
  t.deepEqual(agent.of("kill"), []);
  failover(world);
  t.is(agent.of("kill").length, 1);
});

test("17.6 a drain waits while the registry is read-only, and resumes afterwards", (t) => {
  const { s, agent } = running();
  drain(s, agent.id, { deadlineMs: 5_000 });
  s.step({ kind: "readOnly", on: true, reason: "full" });
  s.advance(10_000);
  t.deepEqual(agent.of("kill"), []);
  s.step({ kind: "readOnly", on: false, reason: "" });
  s.settle();
  t.is(agent.of("kill").length, 1);
});

test("17.4 an unreachable agent is drained when it returns", (t) => {
  const { s, agent, framework } = running();
  agent.disconnect();
  s.advance(100_000);
  t.is(mesosDrain(s, agent.id), "200");
  s.advance(100_000);
  t.false(s.tables.agents.get(agent.id)?.drain?.drained);
  agent.connect();
  agent.update("t", TaskState.TASK_KILLED);
  t.is(framework.update().reason, Reason.REASON_AGENT_DRAINING);
  framework.acknowledge();
  t.is(drainState(s), DrainState.DRAINED);
  t.is(framework.offers.size, 0);
});

test("17.4 a drain does not wait for the acknowledgements of a disconnected framework", (t) => {
  const { s, agent, framework } = running();
  drain(s, agent.id);
  agent.update("t", TaskState.TASK_KILLED);
  framework.disconnect();
  s.advance(1_000);
  t.is(drainState(s), DrainState.DRAINED);
});

test("17.4 a drain waits for a disconnected framework to acknowledge the end of a copied volume's writer", (t) => {
  const label = copyLabel({ action: "write", lineage: "data", generation: 1, keep: { hourly: 0, daily: 0 } });
  const { s, agent, framework } = running({}, { labels: { labels: [label] } });
  drain(s, agent.id);
  agent.update("t", TaskState.TASK_KILLED);
  framework.disconnect();
  s.advance(1_000);
  t.is(drainState(s), DrainState.DRAINING);
  framework.subscribe();
  s.advance(1_000);
  framework.acknowledge();
  s.advance(1_000);
  t.is(drainState(s), DrainState.DRAINED);
});

test("17.4 after a restore, an empty agent is not drained before it has reconnected", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  s.failover({ generation: 2 });
  drain(s, agent.id);
  t.is(drainState(s), DrainState.DRAINING);
  agent.connect();
  s.settle();
  t.is(drainState(s), DrainState.DRAINED);
});

/** The task `t` has a grace period of 10 s, and a custom executor. `killed` lists what the agent was told to kill. */
function withExecutor(): World & { killed(): string[] } {
  const command = { value: "serve", uris: [], arguments: [] };
  const executor = { executorId: { value: "e" }, command, resources: [scalar("cpus", 0.1), scalar("mem", 32)] };
  const world = running({}, { command: undefined, executor, killPolicy: { gracePeriod: fromMilliseconds(10_000) } });
  const { agent } = world;
  agent.update(undefined, TaskState.TASK_RUNNING);
  return { ...world, killed: () => agent.of("kill").map(({ launchId }) => agent.held.get(launchId)?.launch.task?.taskId?.value ?? "executor") };
}

test("17.5 without a cap or a deadline, an executor is killed only after its tasks have ended", (t) => {
  const { s, agent, killed } = withExecutor();
  drain(s, agent.id);
  s.advance(60_000);
  t.deepEqual(killed(), ["t"]);
  agent.update("t", TaskState.TASK_KILLED);
  t.deepEqual(killed(), ["t", "executor"]);
  t.is(drainState(s), DrainState.DRAINING);
});

for (const [limit, options, limitMs] of [
  ["the cap", { maxGraceMs: 30_000 }, 30_000],
  ["their grace period after the deadline", { deadlineMs: 5_000 }, 15_000],
] as const) {
  test(`17.5 an executor is killed if its tasks outlive ${limit}`, (t) => {
    const { s, agent, killed } = withExecutor();
    drain(s, agent.id, options);
    s.advance(limitMs + 5_000);
    t.deepEqual(killed(), ["t"]);
    s.advance(2_000);
    t.deepEqual(killed(), ["t", "executor"]);
  });
}

test("17.4 an agent is not drained while an offer operation is pending", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  const reservations = [{ type: ReservationType.DYNAMIC, role: "db", principal: "op" }];
  const operation = { type: OperationType.RESERVE, reserve: { resources: [{ ...scalar("cpus", 1), reservations }], source: [] } };
  s.operator({ $case: "applyOperation", value: { agentId: agent.id, operation } });
  const [uuid] = s.tables.operations.pendingOn(agent.id).records.keys();
  drain(s, agent.id);
  s.advance(5_000);
  t.is(drainState(s), DrainState.DRAINING);
  s.step({ kind: "agentOperationFinished", session: agent.session, uuid: uuid!, warning: "" });
  s.advance(1_000);
  t.is(drainState(s), DrainState.DRAINED);
});

test("13.8 the tasks of a large agent are killed over several steps", (t) => {
  const s = new Scenario();
  const agent = s.agent({ resources: "cpus:1000;mem:100000" });
  const framework = s.subscribe();
  framework.accept(Array.from({ length: 250 }, (_, i) => task(`t${i}`, agent.id)));
  const first = s.steps.length;
  drain(s, agent.id);
  t.is(agent.of("kill").length, 250);
  t.true(s.steps.slice(first).every(({ atoms }) => atoms.length <= 100));
});
