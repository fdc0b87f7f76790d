import test from "ava";
import { offerReasonText } from "../../../../src/core/model/offers/offer-reasons.ts";
import { updateQuotaRequest } from "../../../../src/sdk/operator/quota.ts";
import { Call_Type, Event_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Scenario } from "../kit/scenario.ts";

const rescinds = (framework) => framework.of(Event_Type.RESCIND).length;

/** `holder` has the offers of all agents, and answers none. */
function held({ agents = [{}], settings = {} } = {}) {
  const s = new Scenario({ settings });
  const hosts = agents.map((options) => s.agent(options));
  const holder = s.subscribe({ name: "sleeper", role: "batch" });
  const secondsUntilOffer = (framework) => {
    let seconds = 0;
    for (; framework.offers.size === 0 && seconds < 300; seconds++) s.advance(1_000);
    return seconds;
  };
  return { s, hosts, holder, secondsUntilOffer };
}

test("10.2: an old offer goes to a framework that waits, and its holder keeps its tasks and the offers that no other can use", (t) => {
  const { s, hosts, holder, secondsUntilOffer } = held({ agents: [{}, { resources: "cpus(batch):4;mem(batch):1024" }] });
  holder.launch(hosts[0], "bystander");
  s.advance(5_000);
  const before = s.taskRow("bystander");
  const waiter = s.subscribe();
  t.true(secondsUntilOffer(waiter) <= 21);
  waiter.launch(hosts[0], "web");
  t.truthy(s.taskRow("web"));
  t.is(rescinds(holder), 1);
  t.true([...holder.offers.values()].some(({ agentId }) => agentId.value === hosts[1].id));
  t.truthy(before);
  t.deepEqual(s.taskRow("bystander"), before);
});

test("10.2: the explanation and the log name the framework that holds the offer", (t) => {
  const { s, holder } = held({ agents: [{}, {}] });
  const { response } = s.operator({ $case: "explainOffers", value: { frameworkId: s.subscribe().id } });
  const [{ reason, cause }] = response.answer.value.explanations;
  t.regex(offerReasonText(reason, cause), /offered to the framework "sleeper"/);
  s.advance(21_000);
  t.deepEqual(s.said("offersUnanswered"), [{ kind: "offersUnanswered", frameworkId: holder.id, name: "sleeper" }]);
});

test("10.2: the holder is not named to a caller who may not see it", (t) => {
  const { s } = held();
  const caller = { principal: "web", kind: "framework", roles: ["web"] };
  const { id } = s.subscribe({ role: "web", principal: "web" }, { caller });
  const { response } = s.operator({ $case: "explainOffers", value: { frameworkId: id } }, caller);
  t.like(response.answer.value.explanations, [{ reason: "offeredToOthers", cause: undefined }]);
});

test("10.2: a framework also waits if the unanswered offer uses up the quota of its role", (t) => {
  const { s, secondsUntilOffer } = held();
  s.operator({ $case: "updateQuota", value: updateQuotaRequest("batch", { limits: { cpus: 4 } }, false) });
  t.is(secondsUntilOffer(s.subscribe({ role: "batch" })), 20);
});

test("10.2: a framework collects offers without a limit while the others suppress or filter them", (t) => {
  const s = new Scenario();
  const agent = s.agent();
  s.subscribe().decline(3_600);
  const collector = s.subscribe();
  s.subscribe({}, { suppressedRoles: ["*"] });
  s.advance(600_000);
  t.is(rescinds(collector), 0);
  collector.launch(agent, "job");
  t.truthy(s.taskRow("job"));
});

test("10.2: a framework that has declined the resources leaves them to a collector for 90 s, or for 20 s if it revives", (t) => {
  const { s, secondsUntilOffer } = held();
  const idle = s.subscribe();
  t.is(secondsUntilOffer(idle), 20);
  idle.decline();
  t.is(secondsUntilOffer(idle), 91);
  idle.decline();
  s.advance(10_000);
  idle.call({ type: Call_Type.REVIVE });
  t.is(secondsUntilOffer(idle), 11);
  for (let round = 0; round < 2; round++) {
    idle.call({ type: Call_Type.SUPPRESS });
    idle.decline();
    s.advance(10_000);
    idle.call({ type: Call_Type.REVIVE });
    t.is(secondsUntilOffer(idle), 1, "the end of a suppression shows new work");
  }
});

test("10.2: a hung framework delays only the first launch by 20 s, and has that time again once it answers", (t) => {
  const { s, hosts, holder, secondsUntilOffer } = held();
  const waiter = s.subscribe();
  secondsUntilOffer(waiter);
  waiter.launch(hosts[0], "first");
  s.advance(1_000);
  t.is(holder.offers.size, 1);
  t.true(secondsUntilOffer(waiter) <= 5);
  holder.decline(0, [holder.receivedOffers[0].id.value]);
  waiter.launch(hosts[0], "second");
  t.is(secondsUntilOffer(waiter), 21);
});

test("10.2: several hung frameworks do not pass an offer among themselves for ever", (t) => {
  const { s, secondsUntilOffer } = held();
  s.subscribe();
  s.subscribe();
  t.true(secondsUntilOffer(s.subscribe()) <= 63);
});

test("10.2: one waiting task costs a collector only a few of its offers", (t) => {
  const { s, holder } = held({ agents: Array(30).fill({}) });
  const waiter = s.subscribe();
  s.advance(20_000);
  t.not(waiter.offers.size, 0);
  waiter.call({ type: Call_Type.SUPPRESS });
  waiter.decline();
  s.advance(120_000);
  t.true(rescinds(holder) <= 10);
  t.is(holder.offers.size, 30);
});

test("10.2: an offer timeout replaces the rule", (t) => {
  const { s, secondsUntilOffer } = held({ settings: { offerTimeoutMs: 200_000 } });
  t.is(secondsUntilOffer(s.subscribe()), 200);
});
