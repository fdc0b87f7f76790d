import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { NetworkMember } from "../../src/agent/network-member.ts";
import { parseAddress } from "../../src/core/model/network/cluster-network.ts";
import { ManualClock } from "../support/time/manual-clock.ts";

const settings = { range: "10.208.0.0/12", port: 6051, mtu: 0 };
const [FIRST, SECOND] = ["10.208.1.0", "10.208.2.0"].map(parseAddress);
const assigned = (subnet: number) => ({ settings, assignment: { subnet, isComplete: true, subnets: [], endpoints: [] } });

function start(t, stored?) {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  t.teardown(() => stop.abort());
  const seen = { claims: [], lost: [], applied: [], failure: "", isolationProblem: "" };
  const checkIsolation = async () => {
    if (seen.isolationProblem !== "") throw new Error(seen.isolationProblem);
  };
  const apply = async (membership) => {
    if (seen.failure !== "") throw new Error(seen.failure);
    seen.applied.push(membership?.subnet);
  };
  const host = { endpoint: 1, publicKey: undefined, stored, check: async () => {}, checkIsolation, apply };
  const member = new NetworkMember(host, clock, { info() {}, warn() {} });
  member.run((subnet) => seen.lost.push(subnet), stop.signal).catch(() => {});
  const pass = async (ms: number) => {
    for (let passed = 0; passed <= ms; passed += 100) await turn().then(() => clock.advance(100));
  };
  const receive = (update) => {
    member.receive(update, (claim) => seen.claims.push(claim));
    return pass(300);
  };
  return { seen, host, pass, receive, ready: () => member.ready(stop.signal) };
}

test("19.5 an agent applies its stored subnet without a leader, claims it, and gives it up for another", async (t) => {
  const { seen, pass, receive, ready } = start(t, { settings, subnet: FIRST, routes: new Map() });
  await Promise.all([ready(), pass(300)]);
  await receive({ settings });
  t.like(seen.claims, [{ subnet: FIRST, problem: "" }]);
  t.deepEqual(seen.lost, []);
  await receive(assigned(SECOND));
  t.deepEqual([new Set(seen.lost), seen.applied.at(-1)], [new Set([FIRST]), SECOND]);
});

test("19.5 a failed repair is reported once, and so is its end", async (t) => {
  const { seen, pass, receive, ready } = start(t, { settings, subnet: FIRST, routes: new Map() });
  await receive({ settings });
  seen.failure = "ip failed";
  await pass(25_000);
  await t.throwsAsync(ready(), { code: "unavailable", message: /ip failed/ });
  seen.failure = "";
  await pass(11_000);
  t.deepEqual([seen.claims.map(({ problem }) => problem), seen.lost], [["", "ip failed", ""], []]);
});

test("19.5 a launch waits for a new agent's subnet, and fails with the reason if there is none", async (t) => {
  const { pass, receive, ready } = start(t);
  await receive({ settings: { ...settings, range: "no range" } });
  await Promise.all([t.throwsAsync(ready(), { code: "invalid", message: /not enabled/ }), pass(6_000)]);
  const launch = ready();
  await receive({ settings });
  await pass(20_000);
  await receive(assigned(FIRST));
  await launch;
  await receive(assigned(0));
  await t.throwsAsync(ready(), { message: /no free subnet/ });
});

const LABEL_KEY = "a".repeat(64);
const isolated = { ...settings, isIsolated: true };

test("19.7 an agent claims its stored protection until an update ends it explicitly", async (t) => {
  const { seen, receive } = start(t, { settings: { ...isolated, isEncrypted: true }, subnet: FIRST, routes: new Map(), labelKey: LABEL_KEY });
  await receive(assigned(0));
  await receive({ settings });
  await receive({ settings: { ...settings, isIsolated: false } });
  t.like(seen.claims, [
    { labelKey: LABEL_KEY, isEncrypted: true },
    { labelKey: undefined, isEncrypted: true },
  ]);
});

test("19.7 no container joins an isolated network on a host that cannot isolate it, or lacks the key", async (t) => {
  const { seen, pass, receive, ready } = start(t);
  seen.isolationProblem = "no nftables";
  await receive({ settings });
  await receive(assigned(FIRST));
  await ready();
  t.like(seen.claims, [{ problem: "", isolationProblem: "no nftables" }]);
  await receive({ settings: isolated });
  await t.throwsAsync(ready(), { code: "unavailable", message: /has not sent the key/ });
  await receive({ settings: isolated, labelKey: LABEL_KEY });
  await t.throwsAsync(ready(), { code: "unavailable", message: /no nftables/ });
  seen.isolationProblem = "";
  await pass(11_000);
  await ready();
  t.like(seen.claims.at(-1), { problem: "", isolationProblem: "" });
});

test("26.2 an agent claims again when its host's key has changed", async (t) => {
  const { seen, pass, receive, host } = start(t, { settings, subnet: FIRST, routes: new Map() });
  await receive({ settings });
  for (const key of ["first", "first", "second"]) {
    host.publicKey = key;
    await pass(11_000);
  }
  t.deepEqual(
    seen.claims.map(({ publicKey }) => publicKey),
    [undefined, "first", "second"],
  );
});
