import test from "ava";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { type Offer, FrameworkInfo_Capability_Type as Capability, TaskState, TaskStatus_Arrival } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { type FrameworkDouble, launchOf, task } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

const aware = { capabilities: [{ type: Capability.PARTITION_AWARE }], failoverTimeout: 3_600 };
const NEVER = { state: TaskState.TASK_DROPPED, arrival: TaskStatus_Arrival.ARRIVAL_NEVER };
const UNKNOWN = { state: TaskState.TASK_GONE, arrival: TaskStatus_Arrival.ARRIVAL_UNKNOWN };
const arrived = (state: TaskState) => ({ state, arrival: TaskStatus_Arrival.ARRIVAL_CONFIRMED });

function query(taskId: string, { id, agentId, frameworkId }: Offer) {
  return { type: Call_Type.RECONCILE, reconcile: { tasks: [{ taskId: { value: taskId }, agentId, origin: { offerId: id, frameworkId } }] } };
}

function ask(framework: FrameworkDouble, taskId: string, offer: Offer) {
  const before = framework.updates.length;
  framework.call(query(taskId, offer));
  return framework.updates[before];
}

/** The framework's history has room for three tasks. */
function setUp() {
  const s = new Scenario({ settings: { historyPerFramework: 3 } });
  const agent = s.agent();
  const framework = s.subscribe(aware);
  const newOffer = (): Offer => {
    framework.subscribe();
    framework.call({ type: Call_Type.REVIVE });
    s.advance(100);
    return framework.offer();
  };
  const runToEnd = (...ids: string[]): Offer => {
    const offer = newOffer();
    framework.accept(ids.map((id) => task(id, agent.id, { cpus: 0.1 })));
    for (const id of ids) {
      agent.update(id, TaskState.TASK_FINISHED);
      framework.acknowledge();
    }
    return offer;
  };
  return { s, agent, framework, newOffer, runToEnd };
}

test("10.10 a live task and a task in the history have arrived", (t) => {
  const { agent, framework, newOffer, runToEnd } = setUp();
  t.like(ask(framework, "ended", runToEnd("ended")), arrived(TaskState.TASK_FINISHED));
  const offer = newOffer();
  framework.accept([task("live", agent.id)]);
  t.like(ask(framework, "live", offer), arrived(TaskState.TASK_STAGING));
});

for (const change of ["no other event", "a new subscription", "a failover"]) {
  test(`10.10 an ACCEPT that the query has overtaken starts no task, after ${change}`, (t) => {
    const { s, agent, framework } = setUp();
    const [offer, { session }] = [framework.offer(), framework];
    if (change === "a failover") s.failover();
    if (change !== "no other event") framework.subscribe();
    t.like(ask(framework, "t", offer), NEVER);
    if (change === "a failover") agent.connect();
    const accept = { type: Call_Type.ACCEPT, accept: { offerIds: [offer.id], operations: [launchOf([task("t", agent.id)])] } };
    framework.call(accept, { session });
    t.is(framework.call(accept).code, 202);
    t.deepEqual([agent.held.size, framework.states.at(-1)], [0, "t DROPPED"]);
  });
}

test("10.10 a query between two steps of an ACCEPT cancels the tasks that are left", (t) => {
  const s = new Scenario();
  const agent = s.agent({ resources: "cpus:1000;mem:1000000" });
  const framework = s.subscribe(aware);
  const offer = framework.offer();
  const operations = [launchOf(Array.from({ length: 600 }, (_, i) => task(`t${i}`, agent.id)))];
  const call = { type: Call_Type.ACCEPT, frameworkId: offer.frameworkId, accept: { offerIds: [offer.id], operations } };
  const input = { kind: "call", subscription: String(framework.session), caller: { principal: "" }, call, token: s.token(), traceparent: "" };
  const { continuation } = s.machine.step(input, s.now);
  t.like(ask(framework, "t0", offer), arrived(TaskState.TASK_STAGING));
  t.like(ask(framework, "t599", offer), NEVER);
  s.step(continuation);
  t.is(s.tables.taskById(framework.id, "t599"), undefined);
});

test("10.10 a task that ran and was forgotten is unknown, even within the second of its offer and after a failover", (t) => {
  const { s, framework, runToEnd } = setUp();
  s.advance(5_000);
  const offer = runToEnd("forgotten", "a", "b", "c");
  t.like(ask(framework, "forgotten", offer), UNKNOWN);
  s.failover();
  framework.subscribe();
  t.like(ask(framework, "forgotten", offer), UNKNOWN);
});

test("10.10 a full history gives a definite answer while it has an entry from before the offer", (t) => {
  const { s, framework, newOffer, runToEnd } = setUp();
  runToEnd("a", "b", "c", "d");
  s.advance(1_000);
  const offer = newOffer();
  runToEnd("e", "f");
  t.like(ask(framework, "unsent", offer), NEVER);
  runToEnd("g");
  t.like(ask(framework, "unsent", offer), UNKNOWN);
});

test("10.10 an offer of a released master gets a definite answer until the first task is forgotten", (t) => {
  const { s, framework, runToEnd } = setUp();
  s.advance(5_000);
  const offer = { ...runToEnd("a", "b", "c"), id: { value: "1-50-12345678-O7" } };
  t.like(ask(framework, "unsent", offer), NEVER);
  runToEnd("d");
  t.like(ask(framework, "unsent", offer), UNKNOWN);
});

test("10.10 after a restore, there is no answer until the agent has reported, and an earlier launch is then unknown", (t) => {
  const { s, agent, framework, newOffer } = setUp();
  const offer = framework.offer();
  s.failover({ generation: 2 });
  framework.subscribe();
  t.is(ask(framework, "t", offer), undefined);
  agent.connect();
  t.like(ask(framework, "t", offer), UNKNOWN);
  t.like(ask(framework, "t", newOffer()), NEVER);
});

test("10.10 a launch on an unreachable agent is unknown until the agent returns", (t) => {
  const { s, agent, framework } = setUp();
  const offer = framework.offer();
  for (const hostname of ["h2", "h3"]) s.agent({ hostname });
  agent.disconnect();
  s.advance(160_000);
  t.like(ask(framework, "t", offer), { ...UNKNOWN, state: TaskState.TASK_UNREACHABLE });
  agent.connect();
  t.like(ask(framework, "t", offer), NEVER);
});

test("10.10 a framework can neither cancel nor ask about another framework's launch", (t) => {
  const { s, agent, framework } = setUp();
  const offer = framework.offer();
  const other = s.subscribe(aware);
  t.like(ask(other, "t", offer), UNKNOWN);
  t.is(framework.call(query("t", offer), { principal: "another" }).code, 400);
  framework.accept([task("t", agent.id)], [offer.id.value]);
  t.is(agent.held.size, 1);
  t.like(ask(other, "t", offer), UNKNOWN);
});

test("10.10 a malformed offer id or one of a later leader is unknown, and an oversized id is refused", (t) => {
  const { agent, framework } = setUp();
  const offer = framework.offer();
  for (const value of [undefined, "other", agent.id, "1-101-ab-O0"]) t.like(ask(framework, "t", { ...offer, id: { value } }), UNKNOWN);
  const long = { value: "x".repeat(limits.nameLength + 1) };
  for (const field of ["id", "frameworkId"]) t.is(framework.call(query("t", { ...offer, [field]: long })).code, 400);
});
