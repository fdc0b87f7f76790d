/** What those who come and go leave in the registry (13.14). */
import test from "ava";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { Refusal_Kind } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import { AgentRecord, FrameworkRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { Scenario } from "../kit/scenario.ts";
import { AWARE, passiveAgent } from "../kit/scenes.ts";

const LARGE = "x".repeat(limits.infoBytes - 4_096);

test("13.14 new frameworks may write so much at once, then so much a second; who is known meets no bound", (t) => {
  const s = new Scenario();
  const known = s.subscribe({ id: { value: "known" }, failoverTimeout: 600 });
  let written = 0;
  while (written < 1_000 && s.subscribe({ name: LARGE, failoverTimeout: 1e9 }).events.length > 0) written += 1;
  t.true(written > 200 && written * LARGE.length < limits.newFrameworksBytes, `${written}`);
  t.is(s.subscribe({ name: LARGE, id: { value: known.id } }).id, "known");
  s.advance((1000 * limits.infoBytes) / limits.newFrameworksBytesPerSecond);
  t.true(s.subscribe({ name: LARGE }).events.length > 0);
  t.is(s.subscribe({ name: LARGE }).events.length, 0);
});

/** A framework that has been away for long and may be so for ever. */
function away(s: Scenario, id: string, name: string): void {
  const info = { id: { value: id }, name, user: "u", failoverTimeout: 9e9 };
  s.tables.apply({ table: "frameworks", id, record: FrameworkRecord.fromPartial({ info, standing: { $case: "disconnectedAt", value: 0 } }) });
}

test("13.14, I20 where those who are away take too much room nobody ends early, and new ones wait", (t) => {
  const s = new Scenario();
  s.checking = false;
  const tooMany = Math.ceil(limits.idleFrameworksBytes / LARGE.length) + 1;
  for (let i = 0; i < tooMany; i++) away(s, `large-${i}`, LARGE);
  const early = s.subscribe({ ...AWARE, name: "early" });
  for (let i = 0; i < 200; i++) s.advance(10_000);
  t.is([...s.tables.frameworks.present].filter((id) => id.startsWith("large-")).length, tooMany);
  const late = s.subscribe({ ...AWARE, name: "late" });
  t.is(late.id, "");
  // Told at once it would ask again at once.
  const ended = (): boolean => s.output.some((word) => word.kind === "closeScheduler" && word.subscription === String(late.session));
  t.false(ended());
  s.advance(1_000);
  t.true(ended());
  t.regex(s.alarms.join(), /new frameworks must wait.*mesarch framework teardown/);
  // Who was here before comes back.
  early.disconnect();
  early.resubscribe();
  t.true(s.state.subscriptions.byFramework.has(early.id));
  s.tables.apply({ table: "frameworks", id: "large-0", record: undefined });
  s.tables.apply({ table: "frameworks", id: "large-1", record: undefined });
  for (let i = 0; i < 20; i++) s.advance(10_000);
  late.resubscribe();
  t.not(late.id, "");
});

test("13.14 of unreachable agents without a task the newest are kept; who comes back is taken in again", (t) => {
  const s = new Scenario();
  s.checking = false;
  for (let i = 0; i < limits.idleAgents + 30; i++) {
    const record = AgentRecord.fromPartial({ info: { hostname: `h${i}` }, registrationNonce: `n${i}`, term: 2, standing: { $case: "unreachableAt", value: i } });
    s.tables.apply({ table: "agents", id: `away-${i}`, record });
  }
  const drained = AgentRecord.fromPartial({ info: { hostname: "d" }, deactivated: true, standing: { $case: "unreachableAt", value: 0 } });
  s.tables.apply({ table: "agents", id: "drained", record: drained });
  for (let i = 0; i < 100; i++) s.advance(1_000);
  // Nobody else knows that it was deactivated.
  t.true(s.tables.agents.delete("drained"));
  t.is(s.tables.agents.size, limits.idleAgents);
  t.false(s.tables.agents.has("away-29"));
  t.true(s.tables.agents.has("away-30"));
});

test("13.14 a new agent for which there was no room is taken once there is", (t) => {
  const s = new Scenario();
  s.state.newcomers.set("agents", { left: 0, at: s.now });
  const agent = passiveAgent(s);
  agent.connect();
  agent.report();
  t.is(agent.received("refusal")[0]?.kind, Refusal_Kind.KIND_LATER);
  s.advance(agent.received("refusal")[0]!.retryMs);
  agent.report();
  t.true(agent.confirmed);
});
