import test from "ava";
import { membershipAfter } from "../../../../src/core/agent/cluster-network.ts";
import { parseAddress } from "../../../../src/core/model/network/cluster-network.ts";
import { Network } from "../kit/network-scenario.ts";

const keyOf = (number: number): string => Buffer.alloc(32, `${number} `).toString("base64");
const keysOf = (member) => [...(member.membership.publicKeys?.values() ?? [])].sort();
const keyList = (...numbers: number[]) => numbers.map(keyOf).sort();
const assignments = (s: Network) => s.updates.flatMap(({ assignment }) => assignment ?? []);

function encryptedNetwork() {
  const s = new Network();
  s.enable(undefined, { isEncrypted: true });
  return { s, a: s.join({ publicKey: keyOf(1) }), b: s.join({ publicKey: keyOf(2) }) };
}

test("26.3 agents have each other's keys only while the network is encrypted", (t) => {
  const s = new Network();
  s.enable();
  const members = [s.join({ publicKey: keyOf(1) }), s.join({ publicKey: keyOf(2) })];
  t.true(assignments(s).every(({ publicKeys }) => publicKeys.length === 0));
  for (const isEncrypted of [true, false, true]) {
    s.enable(undefined, { isEncrypted });
    s.pass();
    for (const member of members) t.deepEqual([keysOf(member), member.membership.routes.size], [isEncrypted ? keyList(1, 2) : keyList(), 2]);
  }
});

test("26.3 a new key or address costs each agent one route, and a gone agent's key is removed", (t) => {
  const { s, a, b } = encryptedNetwork();
  const { subnet } = b.membership;
  for (const change of [{ publicKey: keyOf(3) }, { endpoint: parseAddress("192.168.0.99") }]) {
    s.clearOutput();
    Object.assign(b, change, { isAsked: true });
    s.pass();
    t.like(assignments(s)[0], { isComplete: false, subnets: [subnet] });
    t.deepEqual(keysOf(a), keyList(1, 3));
  }
  t.is(a.membership.routes.get(subnet), b.endpoint);
  s.operator({ $case: "markAgentGone", value: { agentId: b.id } });
  s.pass();
  t.deepEqual(keysOf(a), keyList(1));
});

test("26.3 after a failover, only an agent that has missed a key gets routes", (t) => {
  const { s, a, b } = encryptedNetwork();
  b.membership = { ...b.membership, publicKeys: new Map(b.membership.publicKeys).set(a.membership.subnet, keyOf(9)) };
  s.failover();
  s.clearOutput();
  for (const member of [a, b]) member.connect();
  s.pass(3_000);
  t.like(assignments(s), [{ subnet: b.membership.subnet, isComplete: true }]);
  t.is(assignments(s).length, 1);
  t.deepEqual(keysOf(b), keyList(1, 2));
});

for (const [cause, generation] of [
  ["an older leader", 1],
  ["a restore", 2],
] as const) {
  test(`26.3 the key of a stopped agent stays in use when the registry has lost it by ${cause}`, (t) => {
    const { s, a, b } = encryptedNetwork();
    for (const member of [a, b]) {
      const row = s.agentRow(member);
      s.tables.apply({ table: "agents", id: member.id, record: { ...row, network: { ...row.network, publicKey: undefined } } });
    }
    s.failover({ generation });
    s.clearOutput();
    a.connect();
    s.pass(80_000);
    t.true(assignments(s).some(({ isComplete }) => isComplete));
    t.deepEqual(keysOf(a), keyList(1, 2));
    b.connect();
    s.pass();
    const newcomer = s.join({ publicKey: keyOf(3) });
    for (const member of [a, b, newcomer]) t.deepEqual(keysOf(member), keyList(1, 2, 3));
  });
}

test("26.3 an older leader's routes keep a key only for the same host, and a malformed key is ignored", (t) => {
  const { a, b } = encryptedNetwork();
  const { subnet, routes } = a.membership;
  const after = (endpoints: number[], publicKeys = []) => {
    const assignment = { subnet, isComplete: true, subnets: [subnet, b.membership.subnet], endpoints, publicKeys };
    return keysOf({ membership: membershipAfter(a.membership, { settings: { range: "10.208.0.0/12", port: 6051, mtu: 0 }, assignment }) });
  };
  const [own, other] = [routes.get(subnet), routes.get(b.membership.subnet)];
  t.deepEqual(after([own, other]), keyList(1, 2));
  t.deepEqual(after([own, other + 1]), keyList(1));
  t.deepEqual(after([own, 0]), keyList(1));
  t.deepEqual(after([own, other], [`${keyOf(3)}\n[Peer]`, `${"B".repeat(43)}=`]), keyList(1, 2));
});

test("26.4 an agent without a key has no routes until it reports one", (t) => {
  const s = new Network();
  s.enable();
  const [able, older] = [s.join({ publicKey: keyOf(1) }), s.join({ isolationProblem: undefined })];
  s.enable(undefined, { isEncrypted: true }, true);
  s.pass();
  s.join({ publicKey: keyOf(3) });
  t.deepEqual([older.membership.routes.size, keysOf(able)], [0, keyList(1, 3)]);
  Object.assign(older, { isolationProblem: "", publicKey: keyOf(2), isAsked: true });
  s.pass();
  t.deepEqual([older.membership.routes.size, keysOf(older), keysOf(able)], [3, keyList(1, 2, 3), keyList(1, 2, 3)]);
});

test("19.4 the keys that one step sends do not grow with the cluster", (t) => {
  const largestStep = (agents: number): number => {
    const s = new Network();
    s.checking = false;
    for (let count = 0; count < agents; count += 1) s.join({ publicKey: keyOf(count) }, 0);
    s.enable();
    s.pass(5_000);
    s.clearOutput();
    s.enable(undefined, { isEncrypted: true });
    s.pass(5_000);
    t.true(s.members.every((member) => member.membership.publicKeys.size === agents));
    const keysIn = ({ message }): number => message?.body?.value?.assignment?.publicKeys?.length ?? 0;
    return Math.max(...s.steps.map(({ messages }) => messages.reduce((sum, each) => sum + keysIn(each), 0)));
  };
  t.true(largestStep(500) <= 1.25 * largestStep(250));
});
