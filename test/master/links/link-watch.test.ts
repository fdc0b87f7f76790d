import test from "ava";
import { clusterProblems } from "../../../src/core/model/problems/cluster.ts";
import { linkConditions } from "../../../src/core/model/problems/links.ts";
import { fails } from "../../../src/core/model/problems/problem.ts";
import { Faults } from "../../../src/wire/gen/mesarch/v1/overview.ts";
import { LinkLab } from "./link-lab.ts";

const where = (isAffected, only, symptom) => (from, to, kind) =>
  from !== to && isAffected(from, to) && (only ?? kind) === kind && (symptom ?? "silent");
const oneWay = (a, b, ...rest) => where((from, to) => from === a && to === b, ...rest);
const between = (a, b, ...rest) => where((...ends) => ends.includes(a) && ends.includes(b), ...rest);
const around = (host, ...rest) => where((...ends) => ends.includes(host), ...rest);
/** Such a host makes no tests of its own. */
const withoutTunnel = (host) => (from, to, kind) => kind === "tunnel" && (to === host ? "silent" : from === host && "unknown");
const stopped = (host) => (from, to, kind) => withoutTunnel(host)(from, to, kind) || (to === host ? "refused" : from === host && "unknown");
const none = () => undefined;

async function failing(fault, options) {
  const lab = await LinkLab.start(options);
  lab.fault = fault;
  await lab.run(50);
  return lab;
}

const FAULTS = [
  [
    "a cut link of the leader",
    between("h1", "h3"),
    /^the link between h1 and h3 fails: traffic gets no answer on TCP 6050.*6051.*6052.*6053.*UDP 6051/,
  ],
  ["a port that is blocked one way", oneWay("h2", "h3", "agent"), /: traffic from h2 to h3 gets no answer on TCP 6051 \(agent\)$/],
  ["a port that a firewall rejects", oneWay("h1", "h2", "master", "refused"), /: traffic from h1 to h2 is rejected on TCP 6050 \(master\)$/],
  ["the peer port of etcd", between("h2", "h3", "etcdPeer"), /h2 and h3 fails: traffic gets no answer on TCP 6053 \(etcd's peers\)$/],
  ["a host that loses large packets", around("h2", undefined, "large"), /^the links of h2 with h1 and h3 fail: traffic loses large packets/],
  ["a tunnel that is blocked everywhere", where(() => true, "tunnel"), /^the links between h1, h2 and h3 fail: .* UDP 6051/],
  ["a cut without a cluster network", between("h4", "h5"), /h4 and h5 fails: .* on TCP 6051 \(agent\)$/, { hosts: 5, hasNetwork: false }],
  ["a cut between hosts without agents", between("h1", "h2"), /h1 and h2 fails: .*6050/, { hosts: 4, withoutAgent: ["h1", "h2", "h3"] }],
  ["an agent that reaches no master", oneWay("h2", "h1", "master"), /from h2 to h1 gets no answer on TCP 6050/, { hosts: 2, masters: 1 }],
  ["the tunnel to an agent of 0.6.0", between("h2", "h3", "tunnel"), /from h2 to h3 gets no answer on UDP 6051/, { old: ["h3"] }],
  ["one pair among 17 hosts", between("h5", "h13", "tunnel"), /^the link between h13 and h5 fails/, { hosts: 17 }],
  ["one host among 40", around("h25", "tunnel"), /^the links of h25 with .* h25 gets no new containers/, { hosts: 40 }],
  ["a port that is blocked among 60 hosts", where(() => true, "agent"), /^the links between .* and others fail: .*TCP 6051/, { hosts: 60 }],
];

for (const [name, fault, cause, options] of FAULTS) {
  test(`29.1, 29.2 one problem appears within 50 s, and ends after the repair: ${name}`, async (t) => {
    const lab = await failing(fault, options);
    t.is(lab.causes.length, 1, lab.causes.join("\n"));
    t.regex(lab.causes[0], cause);
    lab.fault = none;
    await lab.run(35);
    t.deepEqual([lab.causes, lab.cutOff], [[], []]);
  });
}

const affectsExitCode = (links) => linkConditions(links).some((condition) => fails(condition, "status"));

test("29.2 a new leader has the same problem immediately", async (t) => {
  const lab = await failing(between("h1", "h3"));
  const { causes } = lab;
  t.is(causes.length, 1);
  for (lab.leader of ["h2", "h3"]) t.deepEqual(lab.causes, causes);
});

for (const seconds of [2, 5, 10, 20]) {
  test(`29.2 a link that changes every ${seconds} s stays listed`, async (t) => {
    const lab = await LinkLab.start();
    lab.fault = (...args) => Math.floor(lab.clock.now() / seconds / 1_000) % 2 === 0 && between("h2", "h3")(...args);
    await lab.run(60);
    for (let sample = 0; sample < 30; sample += 1) {
      t.regex(lab.causes.join(), /^the link between h2 and h3 fails: .* at times/);
      await lab.run(3);
    }
  });
}

test("29.2 no link is listed for a host that is lost, reboots, restarts its daemons, hangs or joins", async (t) => {
  const lab = await LinkLab.start();
  const during = (seconds, fault) => ((lab.fault = fault), lab.run(seconds));
  for (const seconds of [5, 12, 16, 20, 30, 120]) {
    await during(seconds, around("h3"));
    await during(60, none);
    await during(seconds, around("h3"));
    await during(seconds, stopped("h3"));
    await during(15, withoutTunnel("h3"));
    await during(60, none);
  }
  await during(120, (_from, to) => to === "h3" && "unknown");
  await lab.addAgent("h4");
  await during(25, around("h4", "tunnel"));
  await during(60, none);
  t.deepEqual([...lab.everListed], []);
});

test("29.1 a host makes and receives no more tests in a larger cluster", async (t) => {
  const busiest = async (hosts) => {
    const lab = await LinkLab.start({ hosts });
    lab.probes = [];
    await lab.run(100);
    return Math.max(
      ...Map.groupBy(lab.probes.flat(), (host) => host)
        .values()
        .map(({ length }) => length),
    );
  };
  t.true((await busiest(200)) < 1.25 * (await busiest(50)));
});

for (const [name, fault] of [
  ["a stopped daemon", (_from, to, kind) => to === "h2" && kind === "master" && "refused"],
  ["a closed port", where((_from, to) => to === "h2", "agent")],
]) {
  test(`29.1 ${name} on the host of a master does not attract the tests of ever more agents`, async (t) => {
    const lab = await failing(fault, { hosts: 200 });
    await lab.run(200);
    lab.probes = [];
    await lab.run(6);
    const testers = new Set(lab.probes.flatMap(([from, to]) => (to === "h2" ? from : []))).size;
    t.true(testers > 8 && testers < 90, `${testers} testers`);
  });
}

test("29.1 the link of one agent to a master stays listed while agents take turns", async (t) => {
  const lab = await failing(oneWay("h40", "h2", "master"), { hosts: 64 });
  await lab.run(200);
  for (let sample = 0; sample < 30; sample += 1) {
    t.regex(lab.causes.join(), /^the link between h2 and h40 fails/);
    await lab.run(10);
  }
});

test("29.2 a port that is closed between all agents hides no other fault", async (t) => {
  const closed = where((from) => !["h1", "h2", "h3"].includes(from), "agent");
  const lab = await failing(closed, { hosts: 60 });
  lab.fault = (...args) => closed(...args) || around("h25", "tunnel")(...args);
  await lab.run(55);
  t.regex(lab.causes.join("\n"), /^the links of h25 with .*UDP 6051.*\nthe links between .* on TCP 6051 \(agent\)$/);
  t.deepEqual([lab.cutOff, affectsExitCode(lab.links)], [["h25"], true]);
});

test("29.2 an agent that reports nonsense is the only host that gets a problem", async (t) => {
  const lab = await LinkLab.start({ hosts: 5, old: ["h5"] });
  const failures = [
    { kind: "tunnel", port: 6051, symptom: "silent" },
    { kind: "agent", port: 22, symptom: "silent" },
    { kind: "master", port: 6050, symptom: "toString" },
  ];
  const results = ["h1", "h2", "h3", "h4", "h5", "elsewhere"].map((host) => ({ host, failures }));
  for (let round = 0; round < 30; round += 1) {
    lab.watches.get("h1").onReport({ agentId: "h5", round, results }, "h5");
    t.is(lab.watches.get("h1").onReport({ agentId: "h4", round, results }, "h5"), undefined);
    await lab.run(2);
  }
  t.deepEqual(lab.causes, ["the links of h5 with h1, h2, h3 and h4 fail: traffic from h5 gets no answer on UDP 6051 (the cluster network's tunnel)"]);
  t.deepEqual(lab.cutOff, []);
  t.false(lab.probes.flat().includes("elsewhere"));
});

test("29.4 only a host that most peers cannot reach is cut off, and none if most hosts have the fault", async (t) => {
  const cutOff = async (...args) => (await failing(...args)).cutOff;
  t.deepEqual(await cutOff(around("h3", "tunnel")), ["h3"]);
  t.deepEqual(await cutOff(where((_from, to) => to === "h3", "tunnel", "large")), ["h3"]);
  t.deepEqual(await cutOff(between("h2", "h3")), []);
  t.deepEqual(await cutOff(around("h3", "agent")), []);
  t.deepEqual(await cutOff(where(() => true, "tunnel")), []);
  t.deepEqual(await cutOff(where((_from, to) => to === "h3", "tunnel")), [], "its firewall drops only the tests");
  t.deepEqual(await cutOff(around("h1", "tunnel"), { masters: 1 }), [], "it has the only master");
});

/** Returns the kinds of the problems while the leader misses every daemon of h3. */
function kindsWith(links) {
  const faults = Faults.fromPartial({ links, lostHosts: [{ name: "h3" }], stoppedMembers: [{ endpoint: "https://h3:6052" }] });
  const missingMasters = { isComplete: true, masters: [{ name: "h3", address: "h3" }] };
  return clusterProblems({ warnings: [], faults, missingMasters, storeQuotaBytes: 0 })
    .map(({ kind }) => kind)
    .sort();
}

test("29.3 a link replaces the problems of running daemons, but not those of stopped ones", async (t) => {
  const cut = between("h1", "h3");
  t.deepEqual(kindsWith((await failing(cut)).links), ["link"]);
  t.deepEqual(kindsWith((await failing(between("h1", "h3", "tunnel"))).links), ["host", "link", "master"]);
  const withoutEtcd = (from, to, kind) => cut(from, to, kind) || (to === "h3" && kind.startsWith("etcd") && "refused");
  t.deepEqual(kindsWith((await failing(withoutEtcd)).links), ["etcd", "link"]);
});

test("29.3 a master behind a cut link is not called missing before the link is listed", async (t) => {
  const lab = await LinkLab.start();
  lab.fault = between("h1", "h3");
  await lab.run(10);
  t.false(kindsWith(lab.links).includes("master"));
});

test("29.2 a link stays listed when its agent is marked unreachable", async (t) => {
  const lab = await failing(oneWay("h2", "h1", "master"), { hosts: 2, masters: 1 });
  lab.tables.agents.apply("h2", { ...lab.tables.agents.get("h2"), standing: { $case: "unreachableAt" } });
  await lab.run(120);
  t.regex(lab.causes.join(), /^the link between h1 and h2 fails/);
});

test("the exit code of status stays the same behind a firewall from the manual of 0.6.0", async (t) => {
  t.false(affectsExitCode((await failing(between("h2", "h3", "agent"))).links));
  t.true(affectsExitCode((await failing(between("h2", "h3", "tunnel"))).links));
});
