import test from "ava";
import { membershipAfter } from "../../../../src/core/agent/cluster-network.ts";
import { isLabelKey } from "../../../../src/core/model/network/cluster-network.ts";
import { Network, withTwoMembers } from "../kit/network-scenario.ts";

const BOTH = { isIsolated: true, isEncrypted: true };
const NEITHER = { isIsolated: false, isEncrypted: false };
const PLAIN = { range: "10.208.0.0/12", port: 6051, mtu: 0 };
const keyOf = (byte: number): string => Buffer.alloc(32, byte).toString("base64");

function protectedNetwork() {
  const s = new Network();
  s.enable(undefined, BOTH);
  const [a, b] = [s.join({ publicKey: keyOf(1) }), s.join({ publicKey: keyOf(2) })];
  return { s, a, b, labelKey: a.membership.labelKey };
}

test("19.7 all agents get one label key, which the status does not show", (t) => {
  const { s, b, labelKey } = protectedNetwork();
  t.true(isLabelKey(labelKey));
  t.like(b.membership, { settings: BOTH, labelKey });
  const status = JSON.stringify(s.operator({ $case: "getStatus", value: {} }));
  t.regex(status, /"isIsolated":true,"isEncrypted":true/);
  t.false(status.includes(labelKey));
});

test("19.7 only an explicit choice ends the protection, and the key stays the same", (t) => {
  const { s, a, labelKey } = protectedNetwork();
  s.enable(undefined, { mtu: 1_300 });
  s.pass();
  t.like(a.membership, { settings: { ...BOTH, mtu: 1_300 }, labelKey });
  s.operator({ $case: "setNetwork", value: {} });
  s.pass();
  s.enable("10.0.0.0/16");
  s.pass();
  t.like(a.membership, { settings: BOTH, labelKey });
  s.enable("10.0.0.0/16", { isIsolated: false });
  s.pass();
  t.like(a.membership, { settings: { isIsolated: false, isEncrypted: true }, labelKey: undefined });
  t.is(s.tables.meta.network.settings.isIsolated, undefined, "an older leader would forward false");
  s.enable("10.0.0.0/16", { isIsolated: true });
  s.pass();
  t.like(a.membership, { settings: BOTH, labelKey });
});

test("19.7 an agent that was away when the protection ended does not turn it on again", (t) => {
  const { s, a, b } = protectedNetwork();
  a.disconnect();
  s.enable(undefined, NEITHER);
  s.failover();
  for (const member of [a, b]) member.connect();
  s.pass(5_000);
  for (const member of [a, b]) t.like(member.membership.settings, NEITHER);
});

test("19.7 an agent with the membership of another cluster does not turn protection on in a new network", (t) => {
  const { s, a } = withTwoMembers();
  const stray = s.join({ membership: protectedNetwork().a.membership, publicKey: keyOf(1) });
  t.deepEqual([s.tables.meta.network.labelKey, s.agentRow(a).network.problem], [undefined, ""]);
  for (const member of [a, stray]) t.like(member.membership, { settings: NEITHER, labelKey: undefined });
});

test("19.7 a network that is enabled again after a restore adopts the protection of its agents", (t) => {
  const { s, a, b, labelKey } = protectedNetwork();
  s.tables.apply({ table: "meta", id: "", record: { ...s.tables.meta, network: undefined } });
  s.failover({ generation: 2 });
  for (const member of [a, b]) member.connect();
  s.enable();
  s.pass(5_000);
  t.like(s.tables.meta.network, { settings: BOTH, labelKey });
});

const OFF = { isOn: false, generation: 1 };
for (const [cause, network, generation] of [
  ["an older leader has rewritten the settings", { settings: PLAIN, generation: 1 }, 1],
  ["a backup from before was restored", { settings: PLAIN, generation: 1 }, 2],
  ["a backup in which it is off was restored", { settings: PLAIN, generation: 1, isolation: OFF, encryption: OFF, labelKey: "0".repeat(64) }, 2],
] as const) {
  test(`19.7 the leader adopts the protection of its agents after ${cause}`, (t) => {
    const { s, a, b, labelKey } = protectedNetwork();
    s.tables.apply({ table: "meta", id: "", record: { ...s.tables.meta, network } });
    s.failover({ generation });
    s.clearOutput();
    // The agents return only when the leader has stopped waiting for their claims.
    s.pass(80_000);
    for (const member of [a, b]) member.connect();
    s.pass(5_000);
    const newcomer = s.join({ publicKey: keyOf(3) });
    t.false(s.updates.some(({ settings }) => settings.isIsolated === false || settings.isEncrypted === false));
    for (const member of [a, b, newcomer]) t.like(member.membership, { settings: BOTH, labelKey });
  });
}

test("19.7 an agent does not join or change with isolated settings that lack the key", (t) => {
  const { a } = withTwoMembers();
  const update = {
    settings: { ...PLAIN, isIsolated: true },
    assignment: { subnet: a.membership.subnet, isComplete: true, subnets: [], endpoints: [] },
  };
  t.is(membershipAfter(undefined, update), undefined);
  t.is(membershipAfter(a.membership, update), a.membership);
});

test("19.7 turning protection on names the hosts that cannot follow, and force leaves them a problem", (t) => {
  const s = new Network();
  s.enable();
  const [able, older, lacking] = [s.join(), s.join({ isolationProblem: undefined }), s.join({ isolationProblem: "no nftables" })];
  s.join({ problem: "not root", isolationProblem: "not a member" });
  const refusal = s.enable(undefined, { isIsolated: true });
  t.is(refusal.code, "conflict");
  t.regex(refusal.message, /\(agent \S+: it has not reported [^;]+; agent \S+: no nftables\)/);
  t.regex(s.enable(undefined, { isEncrypted: true }).message, /needs WireGuard/);
  t.false(s.tables.meta.network.isolation.isOn);

  s.enable(undefined, { isIsolated: true }, true);
  s.pass();
  const problems = () => [able, older, lacking].map((member) => s.agentRow(member).network.problem);
  t.deepEqual(problems(), ["", "it has not reported whether it can isolate containers", "no nftables"]);
  t.like(s.agentRow(s.join({ isolationProblem: undefined })).network, { subnet: 0 });
  s.enable(undefined, { isIsolated: false });
  s.pass();
  t.deepEqual(problems(), ["", "", ""]);
});
