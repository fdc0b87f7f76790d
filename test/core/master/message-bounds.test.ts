/** What one message costs grows with its length and no faster, up to its bound; beyond it, it is refused unread (13.7). */
import test, { type ExecutionContext } from "ava";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { Launch, Report } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { AgentRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { type Call as MasterCall, Call_Type as MasterCall_Type } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { AgentInfo, type Resource, TaskState, Value_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { operationsOf } from "../../support/operations.ts";
import type { AgentDouble } from "./kit/agent-double.ts";
import { Scenario } from "./kit/scenario.ts";
import { AWARE, confirmedAgent, passiveAgent } from "./kit/scenes.ts";
import { OLDEST_PEER_RELEASE } from "../../../src/core/model/releases.ts";

const names = (count: number, prefix = "n"): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const ids = (count: number) => names(count).map((value) => ({ value }));
const launchIds = (count: number): string[] => names(count, "").map((n) => Number(n).toString(16).padStart(32, "0"));

function quiet(): Scenario {
  const s = new Scenario();
  s.checking = false;
  return s;
}

/** Twice the length may cost twice as much, and a little more for sorting. `prepare` returns what is counted. */
function isLinear(t: ExecutionContext, bound: number, prepare: (length: number) => () => void): void {
  const [half, whole] = [bound >> 1, bound].map((length) => operationsOf(prepare(length)));
  t.true(whole! < 2.5 * half!, `${bound >> 1}: ${half} operations, ${bound}: ${whole}`);
}

/** Returns the session, and what sends the call. */
function subscription(s: Scenario, roles: readonly string[], suppressedRoles = roles): readonly [number, () => void] {
  const session = s.newSession();
  const frameworkInfo = { id: { value: `f${session}` }, user: "u", name: "n", roles: [...roles], capabilities: [{ type: 6 as const }] };
  const call = Call.fromPartial({ type: Call_Type.SUBSCRIBE, subscribe: { frameworkInfo, suppressedRoles: [...suppressedRoles] } });
  return [session, () => s.step({ kind: "subscribe", subscription: String(session), caller: { principal: "" }, call })];
}

function subscribe(s: Scenario, roles: readonly string[], suppressedRoles = roles): number {
  const [session, send] = subscription(s, roles, suppressedRoles);
  send();
  return session;
}

const errors = (s: Scenario): string[] =>
  s.output.flatMap((word) => (word.kind === "event" && word.event.error !== undefined ? [word.event.error.message!] : []));
const replies = (s: Scenario): string[] => s.output.flatMap((word) => (word.kind === "reply" ? [`${word.code} ${word.message}`] : []));

test("13.7 roles of a SUBSCRIBE, all of them suppressed", (t) => {
  isLinear(t, limits.rolesPerFramework, (count) => subscription(quiet(), names(count))[1]);
  const s = quiet();
  const operations = operationsOf(subscription(s, names(50_000))[1]);
  t.deepEqual(errors(s), ["Invalid FrameworkInfo: there are more than 1000 roles"]);
  t.true(operations < 1_000, `${operations}`);
});

test("13.7 roles of REVIVE and SUPPRESS", (t) => {
  for (const [type, part] of [[Call_Type.REVIVE, "revive"], [Call_Type.SUPPRESS, "suppress"]] as const) {
    isLinear(t, limits.rolesPerFramework, (count) => {
      const s = quiet();
      const roles = names(count);
      const session = subscribe(s, roles, type === Call_Type.REVIVE ? roles : []);
      const call: Call = { frameworkId: { value: `f${session}` }, type, [part]: { roles } };
      return () => s.step({ kind: "call", subscription: String(session), caller: { principal: "" }, call, token: 1, traceparent: "" });
    });
  }
});

test("13.7 weights, beside as many offers", (t) => {
  isLinear(t, 300, (count) => {
    const s = quiet();
    for (const name of names(count)) confirmedAgent(s, name);
    t.is(s.subscribe(AWARE).receivedOffers.length, count);
    const updateWeights = { weightInfos: names(count).map((role) => ({ role, weight: 2 })) };
    const call: MasterCall = { type: MasterCall_Type.UPDATE_WEIGHTS, updateWeights };
    return () => s.step({ kind: "mesosOrder", token: 1, caller: { principal: "" }, call });
  });
});

/** Lists of a call that are handled entry by entry. */
const lists: readonly (readonly [name: string, bound: number, call: (count: number) => Partial<Call>])[] = [
  ["decline.offer_ids", limits.callItems, (count) => ({ type: Call_Type.DECLINE, decline: { offerIds: ids(count) } })],
  ["accept.offer_ids", limits.acceptOffers, (count) => ({ type: Call_Type.ACCEPT, accept: { offerIds: ids(count), operations: [] } })],
  ["reconcile.tasks", limits.callItems, (count) => ({ type: Call_Type.RECONCILE, reconcile: { tasks: ids(count).map((taskId) => ({ taskId })) } })],
  [
    "reconcile_operations.operations",
    limits.callItems,
    (count) => ({ type: Call_Type.RECONCILE_OPERATIONS, reconcileOperations: { operations: ids(count).map((operationId) => ({ operationId })) } }),
  ],
];

for (const [name, bound, call] of lists) {
  test(`13.7 ${name}`, (t) => {
    isLinear(t, bound, (count) => {
      const framework = quiet().subscribe(AWARE);
      const asked = call(count);
      return () => framework.call(asked);
    });
    const s = quiet();
    const framework = s.subscribe(AWARE);
    const long = call(bound + 1);
    const operations = operationsOf(() => framework.call(long));
    t.deepEqual(replies(s), [`400 Failed to validate scheduler::Call: '${name}' has ${bound + 1} entries; at most ${bound} are allowed`]);
    t.true(operations < 1_000, `${operations}`);
  });
}

test("13.7 calls about a task that nobody knows, on any agent, look at none of them after a restore either", (t) => {
  const s = quiet();
  const { tables } = s;
  tables.apply({ table: "meta", id: "", record: { ...tables.meta!, lastEpochBefore: { generation: 0, revision: 9 } } });
  const member = AgentRecord.fromPartial({ generation: 1, standing: { $case: "in", value: true } });
  for (const id of names(5_000)) tables.apply({ table: "agents", id, record: member });
  const framework = s.subscribe(AWARE);
  s.advance(80_000);
  const kill = { type: Call_Type.KILL, kill: { taskId: { value: "unknown" } } };
  const operations = operationsOf(() => framework.call(kill));
  t.is(replies(s).at(-1), "202 ");
  t.true(operations < 1_000, `${operations}`);
});

function sets(items: number): Resource[] {
  const all = names(items);
  return Array.from({ length: Math.ceil(items / 1_000) }, (_, n) => ({
    name: "s",
    type: Value_Type.SET,
    set: { item: all.slice(1_000 * n, 1_000 * (n + 1)) },
    reservations: [],
  }));
}

test("13.7 items of sets in an agent's report", (t) => {
  const report = (agent: AgentDouble, items: number) =>
    Report.fromPartial({
      clusterId: "c1",
      incarnation: agent.incarnation,
      info: AgentInfo.fromPartial({ hostname: "h", resources: sets(items) }),
      registrationNonce: agent.nonce,
      version: OLDEST_PEER_RELEASE,
      listed: true,
    });
  const prepared = (items: number): [AgentDouble, () => void] => {
    const s = quiet();
    const agent = passiveAgent(s);
    agent.connect();
    const said = report(agent, items);
    return [agent, () => s.step({ kind: "agentReport", session: agent.session, report: said })];
  };
  isLinear(t, limits.resourceValues, (items) => prepared(items)[1]);
  const [agent, say] = prepared(limits.resourceValues + 1);
  say();
  t.deepEqual(agent.received("refusal").map(({ reason }) => reason), ["there are more than 16384 ranges and items in its resources"]);
});

test("13.7 ports and items that tasks take one by one", (t) => {
  const parse = (text: string): Resources => {
    const parsed = Resources.parse(text);
    if (!parsed.ok) throw new Error(parsed.error);
    return parsed.value;
  };
  isLinear(t, 10_000, (count) => {
    const each = Array.from({ length: count }, (_, i) => parse(`ports:[${2 * i}-${2 * i}]`));
    return () => {
      let [free, used] = [parse("ports:[0-30000]"), Resources.none];
      for (const port of each) {
        if (used.meets(port)) throw new Error("taken twice");
        free = free.subtract(port)!;
        used = used.add(port);
      }
    };
  });
});

const stranger = (launchId: string): Launch =>
  Launch.fromPartial({ launchId, framework: { id: { value: "nobody" } }, task: { taskId: { value: launchId } }, role: "*" });

test("13.7 what an agent lists and forgets though nobody knows it", (t) => {
  const agentWith = (count: number, s = quiet()): AgentDouble => {
    const agent = confirmedAgent(s);
    for (const launchId of launchIds(count)) agent.holdLaunch(stranger(launchId), TaskState.TASK_RUNNING);
    return agent;
  };
  isLinear(t, 5_000, (count) => {
    const agent = agentWith(count);
    return () => agent.restartAndList();
  });
  isLinear(t, 5_000, (count) => {
    const s = quiet();
    const agent = agentWith(count, s);
    agent.restartAndList();
    return () => s.step({ kind: "agentForgot", session: agent.session, launchIds: launchIds(count) });
  });
});

test("13.7 frameworks whose streams all break at once", (t) => {
  isLinear(t, 2_000, (count) => {
    const s = quiet();
    const sessions = names(count).map(() => subscribe(s, ["*"], []));
    return () => {
      for (const session of sessions) s.step({ kind: "schedulerClosed", subscription: String(session), ours: false });
    };
  });
});
