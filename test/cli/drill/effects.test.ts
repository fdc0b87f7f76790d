import test from "ava";
import { HostEffects } from "../../../src/cli/drill/host-effects.ts";
import { drillScreen } from "../../../src/cli/drill/show.ts";
import { servingTimes } from "../../../src/cli/drill/timeline.ts";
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
  t.regex(screen, /^URL +https:\/\/shop.example\/ at 10.0.0.2: 8 of 860 requests failed; longest outage 400ms$/m);
  t.regex(
    drillScreen(sampleReport("x", [{ effect_seen: false }], { services_skipped: "why" })),
    /not compared: why\nVerdict +held \(no effect seen\)$/m,
  );
});
