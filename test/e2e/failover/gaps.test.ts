/** On three secured hosts, the history's gaps agree with a client outside. Only the order of events is asserted; the times are logged. */
import test from "ava";
import { failoverGap, formatGap } from "../../../src/core/model/availability.ts";
import { ThreeHosts } from "../../support/clusters/three-hosts/cluster.ts";
import { Isolation } from "../../support/hosts/isolated-hosts.ts";
import { eventually } from "../../support/time/eventually.ts";

/** Long timeouts keep a busy machine from causing elections. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 8s\n",
  etcd: "heartbeat-interval: 200\nelection-timeout: 2000\n",
};
/** This many calls time out during an outage, which is longer than the lease. */
const FAILED_CALLS = 6;
/** A master relates its clock to the leader's by heartbeats, which take some time. */
const CLOCK_ERROR_MS = 500;
const step = test.serial.skipIf(Isolation.missing);

let cluster;
let client;

test.before(async () => {
  if (Isolation.missing) return;
  cluster = await ThreeHosts.start(CONFIGS);
  client = cluster.outside.load(import.meta.resolve("./gap-client.ts"));
  await client.start(cluster.addresses, `${cluster.hosts[0].disk}/root/.config/mesarch/identity.pem`);
});

test.after.always(() => cluster?.[Symbol.asyncDispose]());

const untilCalls = (count, isServed, since = Date.now()) =>
  eventually("the client's calls", async () => (await client.callsSince(since, isServed))[count - 1]);

/** With `repair`, the cluster cannot serve until that is called. */
async function compare(t, fault, repair) {
  await cluster.untilComplete();
  const address = await cluster.admin.leader();
  const leader = cluster.hosts.find((host) => host.address === address);
  const before = await untilCalls(1, true);
  await fault(leader);
  const brokenAt = Date.now();
  if (repair) await untilCalls(FAILED_CALLS, false);
  const repairAt = repair ? Date.now() : before.endedAt;
  await repair?.(leader);

  const gap = failoverGap(
    await eventually("the next leader's record", async () => (await client.history()).findLast(({ electedAtMs }) => electedAtMs > repairAt)),
  );
  await untilCalls(1, true);
  const served = await client.callsSince(0, true);
  const endedAt = gap.beganAtMs + gap.durationMs;
  const last = served.findLast((call) => call.endedAt < endedAt - 1);
  const next = served[served.indexOf(last) + 1];
  t.log(`the client waited ${next.endedAt - last.endedAt} ms, and the history has ${formatGap(gap, (ms) => `${Math.round(ms)} ms`)}`);
  t.true(gap.beganAtMs <= brokenAt + CLOCK_ERROR_MS, "the gap includes the whole fault");
  t.true(gap.beganAtMs + gap.uncertainMs >= last.sentAt - CLOCK_ERROR_MS, "no call was served in the gap");
  return leader;
}

step("5.6 a crash of the leader", async (t) => {
  await compare(t, (leader) => cluster.signal(leader, "master", "KILL"));
});

step("5.6 a hang of the leader", async (t) => {
  const leader = await compare(t, (host) => cluster.signal(host, "master", "STOP"));
  await cluster.signal(leader, "master", "CONT");
});

step("5.6 a lost quorum of etcd", async (t) => {
  const signalOthers = (signal) => (leader) => Promise.all(cluster.without(leader).map((host) => cluster.signal(host, "etcd", signal)));
  await compare(t, signalOthers("STOP"), signalOthers("CONT"));
});

step("5.6 a power cut of all hosts", async (t) => {
  const onAll = (action) => () => Promise.all(cluster.hosts.map(action));
  await compare(
    t,
    onAll((host) => host.cutPower()),
    onAll((host) => cluster.powerOn(host)),
  );
  const output = await cluster.hosts[0].sh("mesarch leader history 2>&1");
  t.log(output);
  t.regex(output, /Available for at least [\d.]+ % of the last/);
});
