/** Bounds of a leader's books, at their full size. */
import test from "ava";
import { violations } from "../../../src/core/master/invariants.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { AgentRecord, FrameworkRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Scenario } from "./kit/scenario.ts";
import { AWARE, confirmedAgent } from "./kit/scenes.ts";

const MINUTE_MS = 60_000;

/** Recounted at the end: after each step of so many it would take too long. */
function crowd(): Scenario {
  const s = new Scenario();
  s.checking = false;
  return s;
}

test("4.2, 13.4 of removed frameworks with foreign ids the newest 100,000 stay refused; older rows go", (t) => {
  const s = crowd();
  const beyond = 10;
  for (let i = 0; i < limits.tombstones + beyond; i++) {
    s.tables.apply({ table: "frameworks", id: `foreign-${i}`, record: FrameworkRecord.fromPartial({ standing: { $case: "removedAt", value: i } }) });
  }
  s.advance(2 * MINUTE_MS);
  t.is(s.tables.frameworks.size, limits.tombstones);
  t.false(s.tables.frameworks.has(`foreign-${beyond - 1}`));
  t.true(s.tables.frameworks.has(`foreign-${beyond}`));
});

test("4.2, 13.4 of gone agents the newest 100,000 stay refused; older rows go", (t) => {
  const s = crowd();
  const beyond = 10;
  for (let i = 0; i < limits.tombstones + beyond; i++) {
    s.tables.apply({ table: "agents", id: `agent-${i}`, record: AgentRecord.fromPartial({ info: {}, standing: { $case: "goneAt", value: i } }) });
  }
  s.advance(2 * MINUTE_MS);
  t.is(s.tables.agents.size, limits.tombstones);
  t.false(s.tables.agents.has(`agent-${beyond - 1}`));
  t.true(s.tables.agents.has(`agent-${beyond}`));
});

test("13.4 a framework has 10,000 outstanding offers at most; what it is not offered is not lost to it", (t) => {
  const s = crowd();
  for (let i = 0; i < limits.offersPerFramework + 5; i++) {
    confirmedAgent(s, `a${i}`);
    s.clearOutput();
  }
  const framework = s.subscribe(AWARE);
  const outstanding = (): number => s.state.subscriptions.byFramework.get(framework.id)!.offers.size;
  t.is(outstanding(), limits.offersPerFramework);
  const declined = framework.receivedOffers.slice(0, 100).map(({ id }) => id!);
  framework.call({ type: Call_Type.DECLINE, decline: { offerIds: declined, filters: { refuseSeconds: 3_600 } } });
  s.advance(0);
  t.is(outstanding(), limits.offersPerFramework - declined.length + 5, "others take their place, and nothing was refused for it");
  const second = s.subscribe({ ...AWARE, name: "second" });
  t.is(s.state.subscriptions.byFramework.get(second.id)!.offers.size, declined.length);
  t.deepEqual(violations(s.state), []);
});
