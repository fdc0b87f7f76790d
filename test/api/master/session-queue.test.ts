/** The order in which a leader opens the sessions of agents (5.3). */
import test from "ava";
import { AgentSessions } from "../../../src/api/master/agent-sessions.ts";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { defaultSessionQueue, RANKED_PER_REFILL } from "../../../src/api/master/session-queue.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { agentDirectory } from "../../../src/master/leading/agent-directory.ts";
import { AgentMessage } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { confirmedAgent, passiveAgent, running } from "../../core/master/kit/scenes.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const { window, urgentWindow, reportTimeoutMs, refillMs } = defaultSessionQueue;
const host = (principal) => ({ kind: "agent", principal });

/** A standby with the streams of many idle agents. The registry has the agent `a`, which runs task t1 and has no stream yet. */
function standby(idle = 2 * window) {
  const scene = running();
  const clock = new ManualClock();
  const sessions = new AgentSessions(new Numbers(), {}, undefined, clock);
  const inbox = { inputs: [], handshakes: 0 };
  const opened = () => inbox.inputs.filter(({ kind }) => kind === "agentOpened");
  const connect = (address, greeting = {}, caller = ANONYMOUS) => {
    const handle = sessions.open({ send: () => {}, close: () => {} }, caller);
    const send = ($case, value, session = 0) => void handle.messages([AgentMessage.fromPartial({ session, body: { $case, value } })], 1);
    send("greeting", { address, ...greeting });
    const report = (value = {}) => send("report", value, opened().findLast((input) => input.greeting.address === address).session);
    return { report, knock: (hasNews = true) => send("knock", { hasNews }), close: () => handle.closed() };
  };
  const deliver = (input) => inbox.inputs.push(input) > 0;
  const access = { epoch: scene.s.state.epoch, clusterId: "c1", deliver, submit: deliver, room: () => undefined };
  return {
    ...scene,
    clock,
    sessions,
    inbox,
    connect,
    idle: Array.from({ length: idle }, () => connect("idle")),
    lead: () => sessions.begin({ ...access, agents: agentDirectory(scene.s.tables, {}), queuedHandshakes: () => inbox.handshakes }),
    count: () => opened().length,
    /** The opened sessions other than those of the idle agents. */
    named: () => opened().flatMap(({ greeting }) => (greeting.address === "idle" ? [] : [greeting.address])),
    backlog: () => inbox.inputs.filter(({ kind }) => kind === "streamsWaiting").map(({ on }) => on),
  };
}

test("5.1 5.3 all sessions of a small cluster open at the promotion, without a timer", (t) => {
  const { lead, count, clock, backlog } = standby(window);
  lead();
  t.deepEqual([count(), clock.nextDue(), backlog()], [window, undefined, []]);
});

test("5.3 the window advances with reports and past dead hosts, but not while the leader is behind", (t) => {
  const { lead, count, clock, idle, inbox, backlog } = standby();
  lead();
  t.is(count(), window);
  idle[window - 1].report();
  clock.advance(refillMs);
  t.is(count(), window + 1);
  inbox.handshakes = window;
  clock.advance(10 * reportTimeoutMs);
  t.is(count(), window + 1);
  inbox.handshakes = 0;
  idle.at(-1).close();
  clock.advance(2 * reportTimeoutMs);
  t.deepEqual([count(), clock.nextDue(), backlog()], [idle.length - 1, undefined, [true, false]]);
});

test("5.3 a knock opens its session behind any number of streams, under each leadership, until it is withdrawn", (t) => {
  const { lead, connect, named, sessions } = standby(2 * RANKED_PER_REFILL);
  const [early, late] = [connect("early"), connect("late")];
  early.knock();
  lead();
  t.deepEqual(named(), ["early"]);
  late.knock();
  late.knock();
  t.deepEqual(named(), ["early", "late"]);
  early.knock(false);
  sessions.end();
  lead();
  sessions.restart();
  t.deepEqual(named(), ["early", "late", "late", "late"]);
});

test("5.3 knocks are bounded too, and a caller with many streams delays only itself", (t) => {
  const { lead, connect, named, count, idle, clock } = standby(3 * urgentWindow);
  for (const stream of idle) stream.knock();
  connect("other", {}, host("h1")).knock();
  lead();
  t.deepEqual([count(), named()], [urgentWindow, ["other"]]);
  connect("quiet", {}, host("h2"));
  clock.advance(4 * reportTimeoutMs);
  t.deepEqual(named(), ["other", "quiet"]);
});

for (const [work, order] of Object.entries({
  "a launch": ({ s, framework, agent }) => [s.advance(6_000), framework.launch(agent, "t2")],
  "a kill": ({ framework }) => framework.kill("t1"),
  "a removed framework": ({ framework }) => framework.teardown(),
  "a drain": ({ s, agent }) => s.operator({ $case: "drainAgent", value: { agentId: agent.id, markGone: false, deadlineMs: 60_000 } }),
})) {
  test(`5.3 an agent for which the last leader left ${work} comes first, and then one with an unused reservation`, (t) => {
    const world = standby();
    order(world);
    world.connect("plain", { agentId: confirmedAgent(world.s, "plain").id });
    world.connect("reserved", { agentId: confirmedAgent(world.s, "reserved", "cpus(db):1;mem:64").id });
    world.connect("a", { agentId: world.agent.id });
    world.lead();
    t.deepEqual(world.named(), ["a", "reserved"]);
  });
}

test("5.3 the leader finds an agent whose stream is older than its registration", (t) => {
  const { lead, connect, named, sessions, agent } = standby(2 * RANKED_PER_REFILL);
  connect("a", { incarnation: agent.incarnation });
  lead();
  sessions.want(agent.id);
  t.deepEqual(named(), ["a"]);
});

for (const greetsWithId of [true, false]) {
  test(`5.3 8.6 the original's session opens before the report of a clone that greets ${greetsWithId ? "with" : "without"} the id`, (t) => {
    const { lead, connect, named, inbox, agent } = standby();
    connect("original", { incarnation: agent.incarnation });
    const agentId = greetsWithId ? agent.id : "";
    const clone = connect("clone", { agentId, incarnation: { starts: 2, nonce: "clone" } });
    clone.knock();
    lead();
    clone.report({ agentId, registrationNonce: agent.nonce });
    t.deepEqual(named(), greetsWithId ? ["original", "clone"] : ["clone", "original"]);
    t.is(inbox.inputs.at(-1).kind, "agentReport");
  });
}

test("5.3 8.13 naming the agent of another principal moves neither stream forward", (t) => {
  const { lead, connect, named, sessions, s } = standby(0);
  const agent = Object.assign(passiveAgent(s, "b"), { caller: host("h1") });
  agent.connectAndReport();
  for (let i = 0; i < 2 * window; i += 1) connect("idle", {}, host(`h${1 + (i % 2)}`));
  connect("owner", { agentId: agent.id }, host("h1"));
  connect("quiet", { agentId: agent.id }, host("h2"));
  connect("knocking", { agentId: agent.id }, host("h2")).knock();
  lead();
  t.deepEqual(named(), ["knocking"]);
  sessions.want(agent.id);
  t.deepEqual(named(), ["knocking", "owner"]);
});

test("5.3 a leadership that has ended opens no more sessions", (t) => {
  const { lead, count, clock, sessions, idle } = standby();
  lead();
  sessions.end();
  idle.at(-1).knock();
  t.deepEqual([count(), clock.nextDue()], [window, undefined]);
});
