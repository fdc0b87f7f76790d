import test from "ava";
import { HostEffects } from "../../../src/cli/drill/host-effects.ts";
import { drillScreen } from "../../../src/cli/drill/show.ts";
import { servingTimes } from "../../../src/cli/drill/timeline.ts";
import { drillReport } from "../../../src/core/model/drill-report.ts";
import { decodeReport, encodeReport } from "../../../src/core/model/stored-drill-report.ts";
import { NO_EPOCH } from "../../../src/util/base/epoch.ts";
import { sampleReport, sampleTraffic } from "../../support/fakes/drill-report.ts";

const cluster = () => ({
  epoch: NO_EPOCH,
  agents: ["h1", "h2", "h3"].map((id) => ({ id, connected: true, record: { address: `${id}:6051`, incarnation: { starts: 1 } } })),
  masters: ["h1", "h2"].map((host) => ({ address: `${host}:6050`, role: "standby" })),
  etcd: ["h1", "h2"].map((host) => ({ endpoint: `https://${host}:2379`, healthy: true })),
  failedLinks: [],
});

function affected(host, change) {
  const [effects, state] = [new HostEffects([host], cluster()), cluster()];
  change?.(state);
  effects.observe(change && state);
  return effects.wasAffected;
}

test("a fault of one host's daemons or links affects that host, and no other", (t) => {
  const faults = [
    ({ agents }) => (agents[1].record.incarnation.starts += 1),
    ({ agents }) => (agents[1].silence = "silent"),
    ({ agents }) => (agents[1].connected = false),
    ({ masters }) => masters.pop(),
    ({ etcd }) => (etcd[1].healthy = false),
    ({ failedLinks }) => failedLinks.push({ from: "h3", to: "h2" }),
  ];
  for (const fault of faults) t.deepEqual([affected("h2", fault), affected("h1", fault)], [true, false], String(fault));
});

test("a named host is down if its agent is, and not for a fault of another daemon", (t) => {
  const [effects, state] = [new HostEffects(["h1", "h2"], cluster()), cluster()];
  state.etcd[0].healthy = false;
  state.agents[1].silence = "silent";
  state.agents[2].silence = "silent";
  for (const each of [state, cluster()]) effects.observe(each);
  t.deepEqual(
    ["h1", "h2", "h3"].map((host) => effects.downHosts.has(host)),
    [false, true, false],
  );
});

test("a cluster without a leader counts only for a host that has a master", (t) => {
  t.deepEqual([affected("h2"), affected("h3")], [true, false]);
});

test("the timeline leaves out failovers, stalls, and the leaders before the drill", (t) => {
  const failover = (master, electedAtMs, more) => ({ master, cause: "crash", electedAtMs, phases: { electedMs: 100, loadedMs: 150 }, ...more });
  const stalls = { listed: [{ beganAtMs: 15_000, durationMs: 2_000 }] };
  const history = [{ master: "m0", cause: "bootstrap", electedAtMs: 1 }, failover("m1", 5_000), failover("m2", 12_000, { stalls })];
  t.deepEqual(servingTimes(history, 10_000, 9_000), [
    { master: "m1", from_ms: 0, to_ms: 1_900 },
    { master: "m2", from_ms: 2_050, to_ms: 5_000 },
    { master: "m2", from_ms: 7_000, to_ms: 9_000 },
  ]);
});

test("the terminal shows services, URLs, and a missing effect beside the verdict", (t) => {
  const services = [{ id: "/db", outcome: "recovered", ready_before: 1, ready_after: 1, down_ms: 31_000 }];
  const screen = drillScreen(sampleReport("x", [{ services }], sampleTraffic));
  t.regex(screen, /^Service +\/db recovered: 1 of 1 ready; 31\.\d+s without a ready instance$/m);
  t.regex(screen, /^URL +https:\/\/shop.example\/ at 10.0.0.2: 8 of 860 requests failed \(0.93%\); longest outage 400ms$/m);
  t.regex(
    drillScreen(sampleReport("x", [{ effect_seen: false }], { services_skipped: "why" })),
    /not compared: why\nVerdict +held \(no effect seen\)$/m,
  );
});

test("a report names the user that ran the drill, and has no count of tasks that were not checked", (t) => {
  const facts = { ...sampleReport(), run_by: "ann", run_from: "root@h1", runningBefore: 3, tasks: undefined };
  const report = decodeReport(encodeReport(drillReport(facts, [], "round 1: the agent did not return")));
  t.deepEqual([report.tasks, report.completed_rounds], [{ running_before: 3 }, 0]);
  t.regex(drillScreen(report), /^Run by +ann \(root@h1\)$[^]*^Tasks +3 were running; not checked/m);
  const zeros = { running_before: 0, lost: 0, killed: 0, restarted: 0, duplicated: 0 };
  t.regex(drillScreen({ ...report, tasks: zeros }), /^Tasks +not checked/m, "as release 0.9.0 stored it");
  t.regex(drillScreen(sampleReport("x", [{}], { rounds: 3 })), /^Rounds +1 of 3 were completed/m);
});

const [lost, survivor] = sampleTraffic.urls;
const drillOf = (urls, objectives) => sampleReport("x", [{}], { ...sampleTraffic, urls, ...objectives });

test("each URL must meet the objective for its share of failed requests", (t) => {
  t.like(drillOf([survivor], { max_failed_share: 8 / 860 }), { verdict: "held", failed_share: 8 / 860 });
  const missed = drillOf([{ ...survivor, failed: 0 }, survivor], { max_failed_share: 0.005, max_outage_ms: 1_000 });
  t.is(missed.verdict, "missed");
  t.regex(drillScreen(missed), /8 of 860 requests failed \(0.93%\); objective 0.5%; longest outage 400ms$/m);
});

test("the failed share is shown beside a verdict that held, also for a report of release 0.8.0", (t) => {
  t.regex(
    drillScreen({ ...drillOf([lost, survivor]), failed_share: undefined }),
    /^Verdict +held \(81.4% of the requests failed at the worst URL\)$/m,
  );
  t.regex(drillScreen(drillOf([{ ...survivor, failed: 0 }])), /^Verdict +held \(0% of the requests failed\)$/m);
});

test("the objectives apply to the judged figures of an ingress whose host was down, but it must return", (t) => {
  const [excused, objectives] = [
    { ...lost, judged: { sent: 160, failed: 0, longest_outage_ms: 0 } },
    { max_outage_ms: 1_000, max_failed_share: 0.01 },
  ];
  const screen = drillScreen(drillOf([excused, survivor], objectives));
  t.regex(screen, /700 of 860 requests failed \(81.4%\); longest outage 35.\d+s\n +judged without .*: 0 of 160 requests failed; no outage$/m);
  t.regex(screen, /^Verdict +held \(0.93% of the judged requests failed at the worst URL\)$/m);
  t.is(drillOf([{ ...excused, recovered: false }, survivor], objectives).verdict, "failed");
});

test("an abridged report keeps the URL that missed its objective", (t) => {
  const others = Array.from({ length: 49 }, () => ({ ...survivor, url: "x".repeat(200) }));
  const stored = decodeReport(encodeReport(drillOf([...others, { ...lost, longest_outage_ms: 100 }], { max_failed_share: 0.01 })));
  t.like(stored, { abridged: true, failed_share: 700 / 860, urls: [{ failed: 700 }] });
});
