/** A new leader that is confirming many agents postpones pings and most offers (5.3). */
import test from "ava";
import { BACKLOG_AGENTS } from "../../../../src/core/master/state/confirmation-backlog.ts";
import type { MasterSettings } from "../../../../src/core/master/step/settings.ts";
import { AgentDouble } from "../kit/agent-double.ts";
import { Scenario } from "../kit/scenario.ts";

const CONFIRMED = 60;

/** Connects agents that receive `lead`, but report only when the test makes them. */
function connectSlowAgents(s: Scenario, count = BACKLOG_AGENTS): AgentDouble[] {
  const agents = Array.from({ length: count }, () => new AgentDouble(s, { automatic: false }));
  for (const agent of agents) agent.connect();
  return agents;
}

function offerCount(s: Scenario): number {
  return s.said("event").flatMap(({ event }) => event.offers?.offers ?? []).length;
}

function pingCount({ heard }: AgentDouble): number {
  return heard.filter(({ $case }) => $case === "ping").length;
}

/** A framework subscribes when `CONFIRMED` agents can be offered and `slowCount` others have yet to report. */
function subscribeDuringBacklog(slowCount?: number): { s: Scenario; slow: AgentDouble[] } {
  const s = new Scenario();
  for (let i = 0; i < CONFIRMED; i += 1) s.agent();
  const slow = connectSlowAgents(s, slowCount);
  s.subscribe();
  return { s, slow };
}

/** Keeps a backlog for `ms`, and returns when a confirmed agent received each ping. */
function pingTimesDuringBacklog(ms: number, settings: Partial<MasterSettings> = {}, confirmsUntilMs = 0): number[] {
  const s = new Scenario({ settings });
  const agent = s.agent();
  const times: number[] = [];
  let slow: AgentDouble[] = [];
  for (let elapsed = 0; elapsed < ms; elapsed += 100) {
    // They are replaced before they lose their slots.
    if (elapsed % 4_000 === 0) {
      for (const each of slow) each.disconnect();
      slow = connectSlowAgents(s);
    }
    if (elapsed % 1_000 === 0 && elapsed < confirmsUntilMs) s.agent();
    s.advance(100);
    if (pingCount(agent) > times.length) times.push(elapsed + 100);
  }
  return times;
}

test("5.3 during a backlog the first offers are immediate, and the others follow at 250 a second", (t) => {
  const { s } = subscribeDuringBacklog();
  const first = offerCount(s);
  t.true(first > 0 && first <= 25, `${first} offers`);
  s.advance(4 * first - 1);
  t.is(offerCount(s), first);
  s.advance(1);
  t.is(offerCount(s), 2 * first);
  s.advance(4 * CONFIRMED);
  t.is(offerCount(s), CONFIRMED);
});

test("5.3 the confirmation that ends a backlog releases the postponed offers", (t) => {
  const { s, slow } = subscribeDuringBacklog();
  slow[0].report();
  s.settle();
  t.is(offerCount(s), CONFIRMED + 1);
});

test("5.3 a few slow agents postpone neither offers nor pings", (t) => {
  const { s, slow } = subscribeDuringBacklog(BACKLOG_AGENTS - 1);
  t.is(offerCount(s), CONFIRMED);
  s.advance(1_000);
  t.true(s.said("agent").some(({ message }) => message.body?.$case === "ping"));
  t.false(slow[0].confirmed);
});

test("5.3 agents that connect later than one ping interval after the promotion postpone no offers", (t) => {
  const s = new Scenario();
  for (let i = 0; i < CONFIRMED; i += 1) s.agent();
  s.advance(s.settings.agentPingIntervalMs);
  connectSlowAgents(s);
  s.subscribe();
  t.is(offerCount(s), CONFIRMED);
});

test("5.3 a backlog without confirmations postpones pings by one interval at most", (t) => {
  t.deepEqual(pingTimesDuringBacklog(16_000), [15_000]);
});

test("5.3 a short ping timeout shortens the time for which pings are postponed", (t) => {
  t.deepEqual(pingTimesDuringBacklog(3_000, { agentPingIntervalMs: 15_000, agentPingTimeoutMs: 19_000 }), [2_000]);
});

test("5.3 a backlog lasts longer while agents are being confirmed, but two intervals at most", (t) => {
  t.is(pingTimesDuringBacklog(23_000, {}, 20_000)[0], 21_000);
  t.is(pingTimesDuringBacklog(31_000, {}, Infinity)[0], 30_000);
});
