/** What the doors hold until it may become an input of the machine. */
import test from "ava";
import { AgentSessions } from "../../../src/api/master/agent-sessions.ts";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { SchedulerSessions } from "../../../src/api/master/scheduler-sessions.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import { seededRandom } from "../../../src/util/base/random.ts";
import { SchedulerStream } from "../../../src/api/grpc/scheduler-stream.ts";
import type { AccessCheck } from "../../../src/core/model/access/access.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { createLogger } from "../../../src/telemetry/logs/logger.ts";
import { telemetryOff } from "../../../src/telemetry/off.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { AgentMessage, type MasterMessage } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import type { SchedulerItem } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import { TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type, Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { agentDirectory } from "../../../src/master/leading/agent-directory.ts";

function leadership() {
  const inputs: Input[] = [];
  const submit = (input: Input): boolean => inputs.push(input) > 0;
  return { inputs, epoch: { generation: 1, revision: 1 }, clusterId: "c", agents: agentDirectory(new Tables(), {}), queuedHandshakes: () => 0, submit, deliver: submit, room: () => undefined };
}

function agentStream() {
  const agents = new AgentSessions(new Numbers());
  const said: MasterMessage[] = [];
  const closed: string[] = [];
  const stream = agents.open({ send: (message) => void said.push(message), close: (reason) => void closed.push(reason) }, ANONYMOUS);
  const message = (body: object, session: number): AgentMessage => AgentMessage.fromPartial({ session, body } as never);
  const say = (body: object, session = 0, bytes = 1) => void stream.messages([message(body, session)], bytes);
  const sayAtOnce = (bodies: object[], session: number, bytes: number) => void stream.messages(bodies.map((body) => message(body, session)), bytes);
  return { agents, said, closed, say, sayAtOnce };
}

const greeting = { $case: "greeting", value: { protocol: 1 } };
const part = (...launchIds: string[]) => ({ $case: "heldPart", value: { held: launchIds.map((launchId) => ({ launchId })) } });
const report = (launchId: string) => ({ $case: "report", value: { listed: true, held: [{ launchId }] } });

/** The launch ids of each list that reached the machine. */
function lists(inputs: readonly Input[]): string[] {
  return inputs.flatMap((input) => (input.kind === "agentReport" ? [input.report.held.map(({ launchId }) => launchId).join()] : []));
}

test("9.3 a list in parts is one report; the next one starts over, and so does a new session", (t) => {
  const { agents, say } = agentStream();
  const { inputs, ...access } = leadership();
  agents.begin(access);
  say(greeting);
  const session = inputs.flatMap((input) => (input.kind === "agentOpened" ? [input.session] : []))[0]!;
  say(part("a", "b"), session);
  say(part("old"), session - 1);
  say(part("c"), session);
  say(report("d"), session);
  say(report("e"), session);
  t.deepEqual(lists(inputs), ["a,b,c,d", "e"]);
  say(part("f"), session);
  agents.restart();
  const again = inputs.flatMap((input) => (input.kind === "agentOpened" ? [input.session] : [])).at(-1)!;
  say(report("g"), again);
  t.deepEqual(lists(inputs).slice(2), ["g"]);
});

test("13.4 a list without end, and a second greeting, end the stream", (t) => {
  const endless = agentStream();
  endless.agents.begin(leadership());
  endless.say(greeting);
  endless.say(part("a"), 1, limits.reportBytes);
  t.deepEqual(endless.closed, []);
  endless.say(part("b"), 1, 1);
  t.is(endless.closed.length, 1);
  const greeter = agentStream();
  greeter.say(greeting);
  greeter.say(greeting);
  t.deepEqual(greeter.closed, ["greeted twice"]);
});

test("13.4 the parts of a list that share a batch count once", (t) => {
  const { agents, say, sayAtOnce, closed } = agentStream();
  const { inputs, ...access } = leadership();
  agents.begin(access);
  say(greeting);
  const batches = 4;
  for (let i = 0; i < batches; i++) sayAtOnce(Array.from({ length: 128 }, (_, j) => part(`l${i}-${j}`)), 1, limits.reportBytes / batches);
  say(report("last"), 1);
  t.deepEqual(closed, []);
  t.is(lists(inputs)[0]!.split(",").length, batches * 128 + 1);
  for (let i = 0; i < batches; i++) sayAtOnce([part("foreign")], 2, limits.reportBytes);
  sayAtOnce([part("a"), part("b")], 1, limits.reportBytes);
  t.deepEqual(closed, [], "the next list starts over, and others' parts are not counted");
  sayAtOnce([report("not a part")], 1, limits.reportBytes);
  sayAtOnce([part("a")], 1, limits.reportBytes + 1);
  t.is(closed.length, 1);
});

test("2.21 a new leader names the masters to agents that it had before with their next ping, and to new ones at once", (t) => {
  const { agents, said, say } = agentStream();
  const { inputs, ...access } = leadership();
  const words = (): (string | undefined)[] => said.splice(0).map(({ body }) => body?.$case);
  const masters = { clusterId: "c", masters: [] };
  agents.mastersAre({ ...masters });
  say(greeting);
  t.deepEqual(words(), ["standby", "masters"]);
  // That of the dead leader is gone.
  agents.mastersAre({ ...masters });
  agents.begin(access);
  t.deepEqual(words(), []);
  const session = inputs.flatMap((input) => (input.kind === "agentOpened" ? [input.session] : []))[0]!;
  const ping = { kind: "agent", session, message: { body: { $case: "ping", value: { sequence: 1 } } } };
  agents.say(ping as never);
  t.deepEqual(words(), ["ping", "masters"]);
  agents.say(ping as never);
  t.deepEqual(words(), ["ping"]);
  const later: MasterMessage[] = [];
  const stream = agents.open({ send: (message) => void later.push(message), close: () => {} }, ANONYMOUS);
  void stream.messages([AgentMessage.fromPartial({ body: greeting } as never)], 1);
  t.deepEqual(later.map(({ body }) => body?.$case), ["masters"]);
});

test("13.12 a list is bounded by what it takes in memory, and all lists together", (t) => {
  const agents = new AgentSessions(new Numbers());
  const closed: string[] = [];
  const names = ["short", "long", "longer", "last"];
  const streams = names.map((name) => agents.open({ send: () => {}, close: () => void closed.push(name) }, ANONYMOUS));
  const { inputs, ...access } = leadership();
  agents.begin(access);
  const say = (name: string, body: object, bytes: number): void => {
    const at = names.indexOf(name);
    void streams[at]!.messages([AgentMessage.fromPartial({ session: at + 1, body } as never)], bytes);
  };
  for (const name of names) say(name, greeting, 1);
  say("short", part("a"), 1);
  for (const name of ["long", "longer"]) say(name, part("a"), limits.reportBytes - 1_000_000);
  say("longer", part("b"), 1_000);
  const many = Array.from({ length: limits.allReportsBytes / limits.reportBytes - 1 }, () => agents.open({ send: () => {}, close: () => void closed.push("one of many") }, ANONYMOUS));
  many.forEach((stream, i) => {
    void stream.messages([AgentMessage.fromPartial({ body: greeting } as never)], 1);
    void stream.messages([AgentMessage.fromPartial({ session: names.length + i + 1, body: part("a") } as never)], limits.reportBytes - 2_000_000);
  });
  t.deepEqual(closed, ["longer"]);
  say("short", report("b"), 1);
  t.deepEqual(lists(inputs), ["a,b"]);
  const empty = { $case: "heldPart", value: { held: Array.from({ length: limits.reportBytes / limits.heldTaskBytes + 1 }, () => ({})) } };
  say("last", empty, 1);
  t.deepEqual(closed.slice(1), ["last"]);
});

test("2.21 when the leader changes, a standby sends agents only a list with a master that is new to them", (t) => {
  const { agents, said, say } = agentStream();
  const list = (...names: string[]) => ({ clusterId: "c", masters: names.map((name) => ({ name, address: `${name}:1` })) });
  const leads = (master: string, revision: number) => agents.leaderIs({ master, address: `${master}:1`, epoch: { generation: 1, revision } });
  agents.mastersAre(list("a", "b", "c"));
  say(greeting);
  said.length = 0;
  agents.mastersAre(list("b", "c"));
  agents.leaderIs(undefined);
  leads("b", 5);
  t.deepEqual(said, []);
  agents.mastersAre(list("c", "d"));
  agents.leaderIs(undefined);
  leads("d", 6);
  t.deepEqual(said, [{ body: { $case: "masters", value: list("c", "d") } }]);
});

test("13.4 an ACCEPT of too many tasks is refused before the machine sees it", (t) => {
  const schedulers = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), telemetryOff(createLogger({ service: "m", role: "master", name: "m", level: "silent" })));
  const { inputs, ...access } = leadership();
  schedulers.begin(access);
  const items: SchedulerItem[] = [];
  const stream = new SchedulerStream(schedulers, { send: (item) => void items.push(item), close: () => {} }, ANONYMOUS);
  const accept = (count: number) => ({ type: Call_Type.ACCEPT, accept: { operations: [{ type: 1, launch: { taskInfos: Array(count).fill({}) } }] } });
  const calls = [{ type: Call_Type.SUBSCRIBE, subscribe: {} }, accept(limits.acceptItems), accept(limits.acceptItems - 1)];
  void stream.calls(calls.map((call, number) => ({ number, call: Call.fromPartial(call as never), traceparent: "" })));
  void stream.calls([{ number: 3, code: 400, message: "could not be read" }]);
  t.deepEqual(inputs.map(({ kind }) => kind), ["subscribe", "call"]);
  t.deepEqual(items.map(({ item }) => (item?.$case === "reply" ? [item.value.number, item.value.code] : [])), [[1, 400], [3, 400]]);
});

test("13.11 what is no traceparent does not enter, by frameworks or agents, and is no error", (t) => {
  const good = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const said = [good, "x".repeat(100_000), `${good}\nX=1`, "", `01${good.slice(2)}-more`];
  const schedulers = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), telemetryOff(createLogger({ service: "m", role: "master", name: "m", level: "silent" })));
  const { inputs, ...access } = leadership();
  schedulers.begin(access);
  const stream = new SchedulerStream(schedulers, { send: () => {}, close: () => {} }, ANONYMOUS);
  const calls = [{ type: Call_Type.SUBSCRIBE, subscribe: {} }, ...said.map(() => ({ type: Call_Type.ACCEPT, accept: {} }))];
  void stream.calls(calls.map((call, number) => ({ number, call: Call.fromPartial(call as never), traceparent: said[number - 1] ?? "" })));
  t.deepEqual(inputs.flatMap((input) => (input.kind === "call" ? [input.traceparent] : [])), [good, "", "", "", good]);
  const { agents, say } = agentStream();
  const heard = leadership();
  agents.begin(heard);
  say(greeting);
  say({ $case: "report", value: { listed: true, held: said.map((traceparent) => ({ traceparent })) } }, 1);
  const report = heard.inputs.find((input) => input.kind === "agentReport");
  t.deepEqual(report?.report.held.map(({ traceparent }) => traceparent), [good, "", "", "", good]);
  for (const traceparent of said) say({ $case: "update", value: { traceparent } }, 1);
  t.deepEqual(heard.inputs.flatMap((input) => (input.kind === "agentUpdate" ? [input.update.traceparent] : [])), [good, "", "", "", good]);
});

test("3.17, 3.18 calls on other connections take the turn of the subscription that they name; those that name none that there is share one, and all wait", async (t) => {
  const schedulers = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), telemetryOff(createLogger({ service: "m", role: "master", name: "m", level: "silent" })));
  const { inputs, ...access } = leadership();
  const held = new Map<unknown, () => void>();
  schedulers.begin({ ...access, room: (_share, of) => new Promise((resolve) => void held.set(of, resolve)) });
  const [subscribed, other] = [0, 1].map(() => new SchedulerStream(schedulers, { send: () => {}, close: () => {} }, ANONYMOUS));
  const call = (type: Call_Type, subscription?: string) => ({ number: 1, call: Call.fromPartial({ type, subscribe: {} } as never), traceparent: "", subscription });
  void subscribed!.calls([call(Call_Type.SUBSCRIBE)]);
  const [id] = inputs.flatMap((input) => (input.kind === "subscribe" ? [input.subscription] : []));
  held.clear();
  const isRead = other!.calls([call(Call_Type.REVIVE, id), call(Call_Type.REVIVE, "one"), call(Call_Type.REVIVE, "another")])!.then(() => "read");
  t.deepEqual(inputs.flatMap((input) => (input.kind === "call" ? [input.subscription] : [])), [id, "foreign", "foreign"]);
  t.deepEqual([...held.keys()], [id, "foreign"]);
  held.get("foreign")!();
  t.is(await Promise.race([isRead, new Promise((resolve) => setImmediate(resolve, "waits"))]), "waits");
  held.get(id)!();
  t.is(await isRead, "read");
});

test("the audit log has each change that may have been made, and no refusal of who was only replaced", (t) => {
  const schedulers = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), new TelemetryRecorder());
  schedulers.begin(leadership());
  const told: string[] = [];
  const caller = { principal: "ads", audit: (what: string, _on: unknown, code: number) => void told.push(`${what} ${code}`) };
  const sink = { event: () => {}, notLeading: () => {}, close: () => {}, abort: () => {} };
  const [first, second] = [0, 1].map(() => schedulers.subscribe({ call: Call.fromPartial({ type: Call_Type.SUBSCRIBE, subscribe: {} }) }, caller, sink));
  const say = (subscription: string, type: Event_Type): void => schedulers.say({ kind: "event", subscription, event: { type } }, 1);
  say(first!.id, Event_Type.SUBSCRIBED);
  say(first!.id, Event_Type.ERROR);
  say(second!.id, Event_Type.ERROR);
  t.deepEqual(told.splice(0), ["SUBSCRIBE 200", "SUBSCRIBE 403"]);
  for (const type of [Call_Type.KILL, Call_Type.RECONCILE])
    schedulers.call({ call: Call.fromPartial({ type }), subscription: first!.id, traceparent: "" }, caller, 1, () => {});
  const status = { taskId: { value: "a" }, reason: TaskStatus_Reason.REASON_TASK_UNAUTHORIZED, message: "not as root" };
  schedulers.say({ kind: "event", subscription: first!.id, event: { type: Event_Type.UPDATE, update: { status } } }, 1);
  schedulers.end();
  t.deepEqual(told, ["LAUNCH 403", "KILL 503"]);
});

test("1.7 a subscription that its framework closes after losing access counts as lost by the master", (t) => {
  const isLostByMaster = (recheck: AccessCheck): boolean[] => {
    const sessions = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), new TelemetryRecorder());
    const { inputs, ...access } = leadership();
    sessions.begin(access);
    const sink = { event: () => {}, notLeading: () => {}, close: () => {}, abort: () => {} };
    sessions.subscribe({ call: Call.fromPartial({ type: Call_Type.SUBSCRIBE }) }, { principal: "ads", recheck }, sink).closed(false);
    return inputs.flatMap((input) => (input.kind === "schedulerClosed" ? [input.ours] : []));
  };
  t.deepEqual(isLostByMaster(() => ({ code: "unauthenticated", message: "revoked" })), [true]);
  t.deepEqual(isLostByMaster(() => undefined), [false]);
});

test("an agent gets the DNS servers of services before its next launch or ping, once for each change", (t) => {
  const { agents, said, say } = agentStream();
  let list = { servers: [] };
  agents.begin({ ...leadership(), serviceDns: () => list });
  say(greeting);
  const send = ($case) => agents.say({ kind: "agent", session: 1, message: { body: { $case, value: {} } } });
  send("launch");
  send("ping");
  list = { servers: [] };
  send("ping");
  t.deepEqual(said.map(({ body }) => body!.$case), ["serviceDns", "launch", "ping", "serviceDns", "ping"]);
});

test("19.6 an agent gets the sources before its confirmation, and again after a change", (t) => {
  const { agents, said, say } = agentStream();
  let access = { isRestricted: false, sources: "" };
  agents.begin({ ...leadership(), hostAccess: () => access });
  say(greeting);
  agents.say({ kind: "agent", session: 1, message: { body: { $case: "confirm", value: {} } } } as never);
  access = { isRestricted: true, sources: "10.0.0.1" };
  agents.refreshHostAccess();
  t.like(said, [{ body: { $case: "hostAccess", value: { isRestricted: false } } }, { body: { $case: "confirm" } }, { body: { value: access } }]);
  agents.end();
});

test("13.7 an overlong id from an agent closes its stream, and does not reach the leader", (t) => {
  const id = "a".repeat(limits.hashedLength + 1);
  const others = [{ launchIds: [id] }, { launchId: id }, { frameworkId: id }, { uuid: id }];
  const bodies = ["forgotten", "update", "frameworkMessage", "operationFinished"].map(($case, i) => ({ $case, value: others[i] }));
  for (const body of [part(id), report(id), ...bodies]) {
    const { agents, say, closed } = agentStream();
    const { inputs, ...access } = leadership();
    agents.begin(access);
    say(greeting);
    say(body, inputs.find(({ kind }) => kind === "agentOpened").session);
    t.deepEqual(closed, ["an id or a name is longer than 16383 characters"], body.$case);
    t.deepEqual(
      inputs.map(({ kind }) => kind),
      ["agentOpened", "agentClosed"],
    );
  }
});

test("13.7 a call that names an overlong subscription is refused", (t) => {
  const telemetry = telemetryOff(createLogger({ service: "m", role: "master", name: "m", level: "silent" }));
  const schedulers = new SchedulerSessions(new Numbers(), new ManualClock(), seededRandom(1), telemetry);
  const { inputs, ...access } = leadership();
  schedulers.begin(access);
  const items: SchedulerItem[] = [];
  const stream = new SchedulerStream(schedulers, { send: (item) => void items.push(item), close: () => {} }, ANONYMOUS);
  const call = Call.fromPartial({ type: Call_Type.REVIVE });
  void stream.calls([{ number: 1, call, subscription: "a".repeat(limits.hashedLength + 1), traceparent: "" }]);
  t.deepEqual(inputs, []);
  t.like(items, [{ item: { value: { number: 1, code: 400 } } }]);
});
