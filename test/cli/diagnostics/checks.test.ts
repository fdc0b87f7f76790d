import test from "ava";
import { checkCluster } from "../../../src/cli/diagnostics/cluster-checks.ts";
import { checkEtcdMembers } from "../../../src/cli/diagnostics/etcd-checks.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { checkHost } from "../../../src/cli/diagnostics/host-checks.ts";
import { provenSkew } from "../../../src/sdk/operator/daemon-page.ts";
import { Status } from "../../../src/wire/gen/mesarch/v1/operator.ts";

const [NOW, DAY, GIB] = [Date.UTC(2030, 0, 1), 86_400_000, 1024 ** 3];
const SYNCS = "etcd_disk_wal_fsync_duration_seconds";

/** Asserts that exactly these findings are not ok, and that each has a remedy. */
function expectProblems(t, findings, ...patterns) {
  const problems = findings.filter(({ status }) => status !== "ok");
  const lines = problems.map(({ status, check, message }) => `${status} ${check}: ${message}`);
  t.is(lines.length, patterns.length, lines.join("\n"));
  patterns.forEach((pattern, i) => t.regex(lines[i], pattern));
  t.true(problems.every(({ remedy }) => remedy.length > 10));
}

const changed = (facts, change) => ({ ...facts, ...change });
const disk = (more) => ({ path: "/data", freeBytes: 50 * GIB, usedPercent: 50, inodesPercent: 1, syncMs: [...Array(9).fill(1), 500], ...more });
const certificate = (from, to) => [{ owner: "a.pem", from: NOW + from * DAY, to: NOW + to * DAY }];
const controlGroups = { isOff: false, version: 2, controllers: ["cpu", "memory", "pids"] };
const host = { disks: [disk()], limits: { nofile: 65_536 }, controlGroups, certificates: certificate(-100, 265) };

for (const [name, change, ...patterns] of [
  ["a healthy host", {}],
  ["a slow disk", { disks: [disk({ syncMs: [1, 30, 40] })] }, /^warning disk-sync: \/data: .* 40.0 ms/],
  ["a stalled disk", { disks: [{ directory: "/data", error: "late", isStalled: true }] }, /^warning disk-sync: .* hangs, or is very slow/],
  ["a failed disk", { disks: [{ directory: "/data", error: "EIO", hasFailed: true }] }, /^failure disk-sync: the disk of \/data has failed/],
  ["a nearly full disk", { disks: [disk({ usedPercent: 99 })] }, /^warning disk-space/],
  ["a disk with few inodes left", { disks: [disk({ inodesPercent: 95 })] }, /^warning disk-space/],
  ["a directory that it cannot write", { disks: [{ directory: "/data", error: "denied" }] }, /^skipped disk-sync: .*denied/],
  ["a low limit", { limits: { nofile: 4_096 } }, /^warning limits: nofile is 4096/],
  ["a missing controller", { controlGroups: { ...controlGroups, controllers: ["cpu"] } }, /^failure control-groups: .*memory, pids/],
  ["an expiring certificate", { certificates: certificate(-360, 5) }, /^warning certificates: .*a.pem expires at 2030-01-06/],
  ["an expired certificate", { certificates: certificate(-360, -1) }, /^failure certificates: .*expired/],
  ["a certificate from the future", { certificates: certificate(2, 360) }, /^failure certificates: .*not valid yet/],
]) {
  test(`doctor reports ${name}`, (t) => expectProblems(t, checkHost(changed(host, change), NOW), ...patterns));
}

const syncs = (fast) =>
  new Map([
    [`${SYNCS}_count`, 1_000],
    [`${SYNCS}_bucket{le="0.016"}`, fast],
  ]);
const status = { clusterId: "1", version: "3.6.1", serves: true, isLearner: false, inUseBytes: GIB, quotaBytes: 8 * GIB };
const member = (n, more) => ({ address: `https://h${n}:2379`, status, voters: 3, alarms: [], metrics: syncs(995), ...more });
const withFirst = (more) => [member(1, more), member(2, { status: { ...status, isLeader: true } }), member(3)];

for (const [name, members, ...patterns] of [
  ["a healthy etcd", withFirst()],
  ["an etcd member that is down", withFirst({ status: undefined, error: "h1 refuses" }), /^failure etcd-members: h1 refuses/],
  ["a leader of etcd that only the members reach", [member(1), member(2, { status: undefined, error: "h2" }), member(3)], /h2, although it leads/],
  ["an etcd member of another cluster", withFirst({ status: { ...status, clusterId: "2" } }), /^warning etcd-members: .*h1.* belongs to/],
  ["two etcd members", [member(1, { voters: 2 }), member(2)], /2 voting members, and survives the loss of 0/],
  ["missing etcd endpoints", [member(1)], /lists 1 of 3 members/],
  ["mixed etcd versions", withFirst({ status: { ...status, version: "3.5.20" } }), /3.5.20 and 3.6.1/],
  [
    "an etcd that loses promotions",
    [1, 2, 3].map((n) => member(n, { status: { ...status, version: "3.5.16" } })),
    /^warning etcd-upgrade: etcd 3.5.16/,
  ],
  ["a full etcd", withFirst({ alarms: ["NOSPACE"] }), /^failure etcd-space/],
  ["a nearly full etcd", withFirst({ status: { ...status, inUseBytes: 6 * GIB } }), /^warning etcd-space/],
  ["slow syncs of etcd", withFirst({ metrics: syncs(900) }), /^warning etcd-sync: .* 10.0 %/],
]) {
  test(`doctor reports ${name}`, (t) => expectProblems(t, checkEtcdMembers(members, true), ...patterns));
}

test("doctor reports an etcd that other hosts can use without a certificate", (t) => {
  const members = [member(1), member(2, { address: "http://127.0.0.1:2379" }), member(3, { address: "http://[::1]:2379" })];
  expectProblems(t, checkEtcdMembers(members, false), /^warning etcd-security: https:\/\/h1/);
});

test("doctor hints at --max-txn-ops without reporting a problem, and only for a member that is known to need it", (t) => {
  const members = [member(1, { acceptsLargeBatches: true }), member(2, { acceptsLargeBatches: false }), member(3)];
  const hints = (some) => checkEtcdMembers(some, true).filter(({ check }) => check === "etcd-batches");
  t.like(hints(members), [{ status: "ok", message: "--max-txn-ops is too low for large batches on https://h2:2379" }]);
  t.regex(hints(members)[0].remedy, /--max-txn-ops=1024/);
  t.deepEqual(hints([members[0], members[2]]), []);
});

const agent = (id, record, connected = true) => ({ id, connected, record: { info: { hostname: id }, version: "2", ...record } });
const probe = (page) => [{ kind: "agent", name: "a1", page }];
const masters = ["m1", "m2", "m3"].map((name) => ({ name, version: "2" }));
const cluster = { status: { leader: "m1", warnings: [] }, isStale: false, masters, agents: [agent("a1")], probes: probe({ skewMs: 900 }) };
const away = Array.from({ length: 1_000 }, (_, i) => agent(`a${i}`, {}, false));

for (const [name, change, ...patterns] of [
  ["a healthy cluster", { agents: [agent("a1"), agent("a2", { standing: { $case: "goneAt" } }, false)] }],
  ["the warnings of a released master", { status: { warnings: ["etcd is slow"] } }, /^warning cluster: etcd is slow/],
  ["a cluster without a leader", { isStale: true }, /^failure cluster/, /^skipped agents/],
  ["a single master", { masters: masters.slice(0, 1) }, /1 master, so no other can take over/],
  ["many absent agents in one line", { agents: away }, /not connected: a0, a1, a2 and 997 more$/],
  [
    "a lost host once",
    {
      status: { faults: { warnings: [], lostHosts: [{ name: "a1", isSilent: true }], disks: [], stoppedMembers: [] }, storeQuotaBytes: 0 },
      probes: probe(new Error("timeout")),
    },
    /^warning agents: neither a1 nor its agent answers/,
    /^skipped clocks/,
  ],
  ["what an agent's host lacks", { agents: [agent("a1", { shortcomings: "no limits" })] }, /a1: no limits/],
  ["version skew", { agents: [agent("a1", { version: "1" })] }, /^warning versions: .* 2 \(m1, m2, m3\), 1 \(a1\)/],
  ["clock skew", { probes: probe({ skewMs: -90_000 }) }, /^warning clocks: .*agent a1 is 90 s behind/],
  ["an unreachable HTTP port", { probes: probe(new Error("refused")) }, /cannot reach a1: refused/, /^skipped clocks/],
]) {
  test(`doctor reports ${name}`, (t) => expectProblems(t, checkCluster(changed(cluster, change), NOW), ...patterns));
}

test("recurring stalls change neither doctor's exit code nor its check of the cluster", (t) => {
  const stalling = Status.fromPartial({ leader: "m1", faults: { stalls: { count: 7, cause: "etcd", roundTripMs: 1 } } });
  const findings = checkCluster(changed(cluster, { status: stalling }), NOW);
  expectProblems(t, findings, /^warning stalls: .*7 times/);
  t.false(findings.some(affectsExitCode));
  t.is(findings.find(({ check }) => check === "cluster")?.status, "ok");
});

test("a slow response is not mistaken for clock skew", (t) => {
  t.deepEqual(
    [10_000, 14_000, 19_000, 30_000, 5_000, Number.NaN].map((date) => provenSkew(10_900, 19_500, date)),
    [0, 0, 0, 10_500, -4_900, 0],
  );
});

test("a lost etcd member leads to host remove while there is a quorum, and to its start without one", (t) => {
  const lost = { address: "http://127.0.0.1:1", status: undefined, error: "it does not answer", alarms: [], metrics: new Map() };
  const remedyWith = (status) => checkEtcdMembers([lost, { ...lost, status }], true)[0].remedy;
  t.regex(remedyWith({ serves: true, inUseBytes: 1, version: "3.5.21" }), /mesarch host remove NAME/);
  t.regex(remedyWith({ serves: false, inUseBytes: 1, version: "3.5.21" }), /^etcd waits for 127.0.0.1.* lost for good/);
  t.regex(remedyWith(undefined), /^etcd waits for 127.0.0.1.* lost for good/);
  const refusing = { ...lost, rawError: "alert bad certificate" };
  for (const { remedy } of checkEtcdMembers([lost, refusing], true)) t.regex(remedy, /^A certificate is refused/);
});

test("doctor hints at an etcd that a defragmentation can corrupt", (t) => {
  const hasHint = (version) => {
    const members = [1, 2, 3].map((n) => member(n, { status: { ...status, version } }));
    return checkEtcdMembers(members, true).some(({ message }) => message.includes("defragmented"));
  };
  t.deepEqual(["3.4.23", "3.4.38", "3.5.22", "3.6.5", "3.7.0"].map(hasHint), [true, false, true, false, false]);
});
