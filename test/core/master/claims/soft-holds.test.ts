import test from "ava";
import { claim, inRole, needs, offeredCpus, Rig } from "./rig.ts";

const SMALL = { a: {}, b: {}, c: {}, d: {} };
const SERVICES = { labels: { labels: [{ key: "mesarch.moves_tasks", value: "true" }] } };

test("20.3: a large task gets the resources of small ones as they end, on one agent, and nothing is killed or stored", (t) => {
  const rig = new Rig();
  const agent = rig.agent(SMALL);
  rig.agent({ e: {}, f: { cpus: 3 } });
  for (const id of ["a", "e", "b", "c", "d"]) {
    rig.wait(10, needs(4));
    t.is(rig.s.agentRow(agent).hold, undefined);
    rig.end(id);
  }
  t.deepEqual([agent.of("kill"), offeredCpus(rig.work), offeredCpus(rig.prod), rig.claimedOffer.claims.ids], [[], 1, 4, ["web"]]);
});

test("20.3: nothing is held back beside tasks that outlive younger ones", (t) => {
  const rig = new Rig();
  const agent = rig.agent({ database: { cpus: 2 } });
  rig.wait(2, needs(3));
  rig.launch(agent, "job", { cpus: 2 });
  rig.end("job");
  rig.wait(1, needs(3));
  t.is(offeredCpus(rig.work), 2);
});

test("20.3: nothing is held back if a service is in the way", (t) => {
  const rig = new Rig();
  const agent = rig.agent({ a: {}, b: {} });
  const services = rig.s.subscribe({ ...inRole("services"), ...SERVICES });
  rig.work.decline(1);
  rig.launch(agent, "database", { cpus: 2 }, services);
  rig.wait(1, needs(3));
  rig.end("a");
  t.is(rig.s.state.claims.holds.size, 0);
});

test("20.3: a hold without progress ends, and returns only when the task in its way has ended", (t) => {
  const rig = new Rig();
  const agent = rig.agent({ database: { cpus: 2 }, a: { cpus: 2 } });
  rig.wait(1, needs(3));
  rig.end("a");
  rig.wait(29, needs(3));
  t.is(offeredCpus(rig.work), 0);
  rig.wait(3, needs(3));
  rig.launch(agent, "b", { cpus: 2 });
  const again = needs(3, { ids: ["again"] });
  rig.wait(1, again);
  rig.end("b");
  rig.wait(100, again);
  rig.launch(agent, "c", { cpus: 2 });
  rig.end("database");
  rig.wait(60, again);
  t.is(offeredCpus(rig.work), 0);
  rig.end("c");
  t.deepEqual(rig.claimedOffer.claims.ids, ["again"]);
});

for (const [priority, cpus] of [
  ["normal", 1],
  ["critical", 0],
]) {
  test(`20.3: a framework with a smaller share is offered ${cpus} of the cpus that are held for a ${priority} claim`, (t) => {
    const rig = new Rig();
    rig.agent(SMALL);
    const other = rig.s.subscribe(inRole("other"));
    claim(rig.work, needs(4, { priority }));
    rig.end("a");
    t.deepEqual([offeredCpus(other), offeredCpus(rig.work)], [cpus, 0]);
  });
}

test("20.3: a service that fits the held resources takes them", (t) => {
  const rig = new Rig();
  rig.agent(SMALL);
  rig.wait(1, needs(4));
  rig.end("a");
  const services = rig.s.subscribe({ ...inRole("services"), ...SERVICES });
  t.is(offeredCpus(services), 0);
  claim(services, needs(1));
  t.is(offeredCpus(services), 1);
});

test("20.3: a hold ends with its claimant's subscription, and none begins above a limit", (t) => {
  const rig = new Rig();
  rig.agent(SMALL);
  rig.wait(1, needs(4));
  rig.end("a");
  rig.prod.disconnect();
  rig.s.advance(500);
  t.is(offeredCpus(rig.work), 1);
  rig.setQuota("prod", { limits: { cpus: 3 } });
  rig.prod.resubscribe();
  rig.wait(1, needs(4));
  rig.end("b");
  t.is(rig.s.state.claims.holds.size, 0);
});

test("20.3: the headroom of a guarantee gathers on one agent", (t) => {
  const rig = new Rig();
  rig.agent(SMALL);
  rig.agent({ e: { cpus: 3 }, f: {} });
  rig.setQuota("prod", { guarantees: { cpus: 4 } });
  for (const id of ["a", "e", "b", "c", "d"]) {
    rig.wait(1, needs(4));
    rig.end(id);
  }
  t.deepEqual([offeredCpus(rig.prod), offeredCpus(rig.work)], [4, 3]);
});
