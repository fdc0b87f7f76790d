/** To whom agents and frameworks belong, while a cluster moves to certificates and afterwards. */
import test from "ava";
import type { Caller } from "../../../../src/model/caller.ts";
import { limits } from "../../../../src/model/limits.ts";
import { AgentDouble } from "../kit/agent-double.ts";
import type { FrameworkDouble } from "../kit/framework-double.ts";
import { Scenario } from "../kit/scenario.ts";

const host = (principal: string): Caller => ({ kind: "agent", principal });
const framework = (principal: string, ...roles: string[]): Caller => ({ kind: "framework", principal, ...(roles.length > 0 && { roles }) });

/** The same agent on a new stream. */
function returns(s: Scenario, agent: AgentDouble, caller: Caller): boolean {
  agent.disconnect();
  agent.caller = caller;
  agent.connect();
  s.settle();
  return agent.confirmed;
}

test("8.13 an agent takes the principal of the first certificate that it comes with, and nobody else speaks for it", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  t.is(s.tables.agents.get(agent.id)?.principal, undefined);
  t.true(returns(s, agent, host("h1")));
  t.is(s.tables.agents.get(agent.id)?.principal, "h1");
  t.false(returns(s, agent, host("h2")));
  t.false(returns(s, agent, framework("h1")));
  t.true(returns(s, agent, host("h1")));
});

test("5.5, 8.13 an agent that is gone is not kept alive by another one that says to be it", (t) => {
  const s = new Scenario();
  const [lost, liar] = [s.agent(), s.agent()];
  t.true(returns(s, lost, host("h1")));
  lost.disconnect();
  Object.assign(liar, { id: lost.id });
  for (let i = 0; i < 8; i += 1) {
    s.advance(10_000);
    t.false(returns(s, liar, host("h2")));
    liar.report();
  }
  t.is(s.tables.agents.get(lost.id)?.standing?.$case, "unreachableAt");
});

test("5.3 one that opens streams without end, and reports on none, keeps no other agent waiting for long", (t) => {
  const s = new Scenario();
  for (let i = 0; i < 3 * limits.unconfirmedAgents; i += 1)
    Object.assign(new AgentDouble(s, { automatic: false }), { caller: host("liar") }).connect();
  const honest = Object.assign(new AgentDouble(s), { caller: host("h1") });
  honest.connect();
  s.advance(5_000);
  t.true(honest.confirmed);
});

function comesBack(s: Scenario, { info }: FrameworkDouble, caller: Caller): string {
  return s.subscribe(info, { caller }).events[0]?.error?.message ?? "";
}

test("10.1 a framework without a principal goes to the first that may act in its roles, and stays with that", (t) => {
  const s = new Scenario();
  const ads = s.subscribe({ id: { value: "f1" }, role: "ads" });
  t.regex(comesBack(s, ads, framework("web")), /may not subscribe in these roles/);
  t.is(comesBack(s, ads, framework("sales", "ads")), "");
  t.is(s.tables.frameworks.get("f1")?.principal, "sales");
  t.regex(comesBack(s, ads, framework("ads")), /Changing framework's principal/);
  t.regex(comesBack(s, ads, { principal: "" }), /Changing framework's principal/);
});
