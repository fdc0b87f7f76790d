/** Which principal owns an agent or a framework, during and after a cluster's migration to certificates. */
import test from "ava";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { drillIn } from "../../../../src/master/reporting/failover-record.ts";
import { AgentDouble } from "../kit/agent-double.ts";
import type { FrameworkDouble } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

const host = (principal: string): Caller => ({ kind: "agent", principal });
const framework = (principal: string, ...roles: string[]): Caller => ({ kind: "framework", principal, ...(roles.length > 0 && { roles }) });

/** Reconnects the agent as `caller`, and returns whether it was confirmed. */
function reconnect(s: Scenario, agent: AgentDouble, caller: Caller): boolean {
  agent.disconnect();
  agent.caller = caller;
  agent.connect();
  s.settle();
  return agent.confirmed;
}

test("8.13 an agent is bound to the principal of its first certificate, and other callers cannot use its id", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  t.is(s.tables.agents.get(agent.id)?.principal, undefined);
  t.true(reconnect(s, agent, host("h1")));
  t.is(s.tables.agents.get(agent.id)?.principal, "h1");
  t.false(reconnect(s, agent, host("h2")));
  t.false(reconnect(s, agent, framework("h1")));
  t.true(reconnect(s, agent, host("h1")));
});

test("5.5, 8.13 an impostor cannot keep a lost agent from becoming unreachable", (t) => {
  const s = new Scenario();
  const [lost, impostor] = [s.agent(), s.agent()];
  t.true(reconnect(s, lost, host("h1")));
  lost.disconnect();
  Object.assign(impostor, { id: lost.id });
  for (let i = 0; i < 8; i += 1) {
    s.advance(10_000);
    t.false(reconnect(s, impostor, host("h2")));
    impostor.report();
  }
  t.is(s.tables.agents.get(lost.id)?.standing?.$case, "unreachableAt");
});

function resubscribeError(s: Scenario, { info }: FrameworkDouble, caller: Caller): string {
  return s.subscribe(info, { caller }).events[0]?.error?.message ?? "";
}

test("10.1 a framework without a principal is bound to the first principal that subscribes with permission for its roles", (t) => {
  const s = new Scenario();
  const ads = s.subscribe({ id: { value: "f1" }, role: "ads" });
  t.regex(resubscribeError(s, ads, framework("web")), /may not subscribe in these roles/);
  t.is(resubscribeError(s, ads, framework("sales", "ads")), "");
  t.is(s.tables.frameworks.get("f1")?.principal, "sales");
  t.regex(resubscribeError(s, ads, framework("ads")), /Changing framework's principal/);
  t.regex(resubscribeError(s, ads, { principal: "" }), /Changing framework's principal/);
});

test("a tenant cannot mark gaps as drills, but an admin or a framework of an open cluster can", (t) => {
  const labels = { labels: [{ key: "mesarch.drill", value: "d1" }] };
  const marksOf = (caller: Caller) => {
    const s = new Scenario();
    const canaries = s.subscribe({ role: "ads", labels }, { caller });
    const afterSubscription = drillIn(s.tables);
    t.is(canaries.updateInfo({ labels }).code, 200);
    return [afterSubscription, drillIn(s.tables)];
  };
  t.deepEqual(marksOf(framework("ads")), [undefined, undefined]);
  t.deepEqual(marksOf({ ...framework("ads"), marksDrills: true }), ["d1", "d1"]);
  t.deepEqual(marksOf({ principal: "" }), ["d1", "d1"]);
});
