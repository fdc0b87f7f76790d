import test from "ava";
import { NO_NETWORK_ATTRIBUTE, RANGE_FULL } from "../../../../src/core/model/network/cluster-network.ts";
import { Network, withTwoMembers } from "../kit/network-scenario.ts";

const TWO_SUBNETS = "10.208.0.0/23";

test("19.1 agents get nothing before the network is enabled, and lose everything when it is disabled", (t) => {
  const s = new Network();
  const agent = s.join();
  t.deepEqual(s.updates, []);
  s.enable();
  s.pass();
  t.is(agent.membership.subnet, s.agentRow(agent).network.subnet);
  s.operator({ $case: "setNetwork", value: {} });
  s.pass();
  t.deepEqual([agent.membership, s.agentRow(agent).network], [undefined, undefined]);
});

test("19.1 invalid settings and a second range are refused, and a new MTU keeps the subnets", (t) => {
  const { s, a } = withTwoMembers();
  for (const range of ["", "10.0.0.0/8", "10.208.0.0/24", "10.208.1.0/16", "127.0.0.0/16", "fd00::/16", "10.208.0.0/12\n"]) {
    t.like(s.enable(range), { code: "invalid" }, range);
  }
  for (const more of [{ port: 53 }, { mtu: 100 }]) t.like(s.enable(undefined, more), { code: "invalid" });
  t.like(s.enable("10.0.0.0/16"), { code: "conflict" });
  const { subnet } = a.membership;
  s.enable(undefined, { mtu: 1_300 });
  s.pass();
  t.like(a.membership, { subnet, settings: { mtu: 1_300 } });
});

test("19.2 an agent beyond the range is offered without the network, until a subnet is free", (t) => {
  const { s, a, b } = withTwoMembers(TWO_SUBNETS);
  const late = s.join();
  t.like(s.agentRow(late).network, { subnet: 0, problem: RANGE_FULL });
  s.subscribe();
  const offers = () => s.said("event").flatMap(({ event }) => event.offers?.offers ?? []);
  const attributes = () => offers().findLast(({ agentId }) => agentId.value === late.id).attributes;
  t.like(attributes(), [{ name: NO_NETWORK_ATTRIBUTE }]);
  s.operator({ $case: "markAgentGone", value: { agentId: a.id } });
  s.pass();
  t.is(late.membership.subnet, a.membership.subnet);
  t.deepEqual(Object.fromEntries(b.membership.routes), Object.fromEntries(late.membership.routes));
  t.deepEqual(attributes(), []);
});

test("19.2 an unreachable agent stays routed until a full range needs its subnet, and cannot claim it back", (t) => {
  const { s, a, b } = withTwoMembers(TWO_SUBNETS);
  const { subnet } = a.membership;
  a.disconnect();
  s.pass(80_000);
  t.is(s.agentRow(a).standing.$case, "unreachableAt");
  t.true(b.membership.routes.has(subnet));
  const late = s.join();
  a.connect();
  s.pass();
  t.deepEqual([a.membership, late.membership.subnet], [undefined, subnet]);
});

test("19.2 unsuitable hosts get no subnet, and a later problem takes none away", (t) => {
  const { s, a, b } = withTwoMembers();
  Object.assign(a, { problem: "ip failed", isAsked: true });
  const unsuitable = s.join({ problem: "not root" });
  t.like(s.agentRow(unsuitable).network, { subnet: 0, problem: "not root" });
  t.is(s.agentRow(a).network.problem, "ip failed");
  t.is(b.membership.routes.size, 2);
});

test("19.2 an agent that claims another's subnet gets a new one", (t) => {
  const { s, a } = withTwoMembers();
  const { subnet } = a.membership;
  t.not(s.join({ membership: a.membership }).membership.subnet, subnet);
  t.is(a.membership.subnet, subnet);
});

test("19.3 after a restore, claims overrule the backup, and nothing changes on hosts while agents report", (t) => {
  const { s, a, b } = withTwoMembers(TWO_SUBNETS);
  const before = [a.membership, b.membership];
  const { network } = s.agentRow(a);
  s.tables.apply({ table: "agents", id: a.id, record: undefined });
  s.tables.apply({ table: "agents", id: b.id, record: { ...s.agentRow(b), network } });
  s.failover({ generation: 2 });
  s.clearOutput();
  const newcomer = s.join();
  for (const member of [a, b]) {
    member.connect();
    s.pass(10_000);
  }
  t.false(s.updates.some(({ assignment }) => assignment !== undefined));
  s.pass(60_000);
  t.deepEqual([a.membership, b.membership], before);
  t.is(s.agentRow(newcomer).network.problem, RANGE_FULL);
});

for (const network of [undefined, { generation: 1 }]) {
  test(`19.3 a backup in which the network is ${network ? "disabled" : "unknown"} leaves the agents their subnets`, (t) => {
    const { s, a, b } = withTwoMembers();
    const before = [a.membership, b.membership];
    s.tables.apply({ table: "meta", id: "", record: { ...s.tables.meta, network } });
    for (const { id } of s.members) s.tables.apply({ table: "agents", id, record: undefined });
    s.failover({ generation: 2 });
    for (const member of s.members) member.connect();
    s.pass(100_000);
    s.enable();
    s.pass(80_000);
    t.deepEqual([a.membership, b.membership], before);
    t.is(s.agentRow(a).network.subnet, a.membership.subnet);
  });
}

test("19.4 a takeover waits for no network update, and agents that are up to date get no routes", (t) => {
  const { s } = withTwoMembers();
  s.failover();
  s.clearOutput();
  for (const member of s.members) member.connect();
  s.advance(900);
  t.deepEqual(s.updates, []);
  s.pass();
  t.deepEqual(
    s.updates.map(({ assignment }) => assignment),
    [undefined, undefined],
  );
  t.false(s.steps.some(({ atoms }) => atoms.some(({ changes }) => changes.some(({ table }) => table === "agents"))));
});

test("19.4 a new agent costs each other agent one route, in steps that do not grow with the cluster", (t) => {
  const largestStep = (agents: number): number => {
    const s = new Network();
    s.checking = false;
    for (let count = 0; count < agents; count += 1) s.join({}, 0);
    s.enable();
    s.pass(5_000);
    s.clearOutput();
    s.join();
    t.is(s.updates.filter(({ assignment }) => assignment?.subnets.length === 1).length, agents);
    return Math.max(...s.steps.map(({ messages }) => messages.filter(({ message }) => message?.body?.$case === "network").length));
  };
  t.true(largestStep(500) <= largestStep(250));
});

test("29.4 an agent that is cut off is offered without the network, also by the next leader, but keeps its attributes in the list of agents", (t) => {
  const { s, a, b } = withTwoMembers();
  const events = () => s.said("event").map(({ event }) => event);
  const namesIn = (items) => [a, b].map(({ id }) => items.findLast(({ agentId }) => agentId.value === id).attributes.map(({ name }) => name));
  const offered = () => namesIn(events().flatMap((event) => event.offers?.offers ?? []));
  s.step({ kind: "networkCutOff", agentIds: [a.id] });
  s.pass();
  s.failover();
  for (const agent of [a, b]) agent.connect();
  s.subscribe({}, { watchAgents: true });
  s.pass();
  t.deepEqual(offered(), [[NO_NETWORK_ATTRIBUTE], []]);
  t.deepEqual(namesIn(events().flatMap((event) => event.agents?.agents ?? [])), [[], []]);
  s.step({ kind: "networkCutOff", agentIds: [] });
  s.pass();
  t.deepEqual(offered(), [[], []]);
});
