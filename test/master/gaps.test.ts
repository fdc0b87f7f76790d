/** The history shows the time in which no leader served calls (5.6, 5.10). */
import test from "ava";
import { gapsOf } from "../../src/core/model/availability.ts";
import { LISTED_STALLS } from "../../src/master/reporting/stall-record.ts";
import { Masters, SchedulerClient } from "./masters.ts";

const NAMES = ["m1", "m2", "m3"];

async function idle(names = NAMES) {
  const masters = new Masters();
  await masters.start(names);
  await masters.run(32_300);
  return masters;
}

async function history(masters) {
  await masters.run(11_000);
  const request = { allowStale: false, call: { $case: "getLeaderHistory", value: { limit: 10 } } };
  const response = masters.leader().master.operators.call(request, { principal: "" });
  await masters.run(50);
  return (await response).answer.value.leaders;
}

async function loseQuorum(masters, ms) {
  for (const { store } of masters.nodes.values()) store.link = "hung";
  await masters.run(ms);
  for (const { store } of masters.nodes.values()) store.link = "up";
}

/** The history has one gap, whose bounds include the fault's beginning, and which lasts until the repair. */
function assertOneGap(t, leaders, faultAt, faultMs, uncertainMaxMs) {
  const [gap, ...others] = leaders.flatMap(gapsOf);
  const text = JSON.stringify({ gap, faultAt });
  t.deepEqual(others, []);
  t.true(gap.beganAtMs <= faultAt && faultAt <= gap.beganAtMs + gap.uncertainMs, text);
  t.true(gap.uncertainMs <= uncertainMaxMs, text);
  const afterRepairMs = gap.beganAtMs + gap.durationMs - (faultAt + faultMs);
  t.true(afterRepairMs >= 0 && afterRepairMs <= 2_000, text);
}

for (const names of [NAMES, ["m1"]]) {
  test(`5.6 a lost quorum counts from the leader's last answer (masters: ${names.length})`, async (t) => {
    await using masters = await idle(names);
    const faultAt = masters.clock.wall();
    await loseQuorum(masters, 35_000);
    assertOneGap(t, await history(masters), faultAt, 35_000, 1_100);
  });
}

test("5.6 a power cut of an idle cluster counts in full, although etcd has kept the old leases", async (t) => {
  await using masters = await idle();
  const faultAt = masters.clock.wall();
  for (const name of NAMES) masters.kill(name);
  await masters.run(60_000);
  for (const name of NAMES) masters.add(name);
  assertOneGap(t, await history(masters), faultAt, 60_000, 6_000);
});

test("5.6 a restart of the only master counts from its stop", async (t) => {
  await using masters = await idle(["m1"]);
  const faultAt = masters.clock.wall();
  void masters.leader().master.stop();
  await masters.run(1_000);
  masters.kill("m1");
  masters.add("m1");
  assertOneGap(t, await history(masters), faultAt, 1_000, 1_100);
});

test("5.6 a crash counts from the moment of the crash", async (t) => {
  await using masters = await idle();
  const faultAt = masters.clock.wall();
  masters.kill("m1");
  assertOneGap(t, await history(masters), faultAt, 0, 0);
});

test("5.6 a leader that is cut off from etcd counts from its last answer, and not from its last heartbeat", async (t) => {
  await using masters = await idle();
  const faultAt = masters.clock.wall();
  masters.node("m1").store.link = "hung";
  const leaders = await history(masters);
  t.is(leaders[0].cause, "stuck");
  assertOneGap(t, leaders, faultAt, 1_000, 1_100);
});

test("5.6 a gap continues through a leader that never commits", async (t) => {
  await using masters = await idle();
  const faultAt = masters.clock.wall();
  masters.node("m2").store.commit = () => new Promise(() => {});
  masters.kill("m1");
  await loseQuorum(masters, 3_000);
  masters.node("m1").store.link = "hung";
  await masters.run(300);
  t.true(masters.node("m2").master.leading);
  masters.kill("m2");
  assertOneGap(t, await history(masters), faultAt, 3_300, 0);
});

test("5.10 an outage that the leader survives has one figure in the history, the trace and the metrics", async (t) => {
  await using masters = await idle();
  const faultAt = masters.clock.wall();
  await loseQuorum(masters, 3_000);
  const leaders = await history(masters);
  t.is(leaders.length, 1);
  assertOneGap(t, leaders, faultAt, 3_000, 1_100);

  const [{ durationMs }] = leaders[0].stalls.listed;
  const { spans, measurements } = masters.leader().telemetry;
  t.deepEqual(
    spans.filter(({ name }) => name === "mesarch.stall").map(({ startTime, endTime }) => endTime - startTime),
    [durationMs],
  );
  t.deepEqual(
    measurements.filter(({ name, attributes }) => name === "mesarch.outage.duration" && attributes.kind === "stall").map(({ value }) => value),
    [durationMs / 1000],
  );
});

test("5.10 the time in which etcd is full is a stall", async (t) => {
  await using masters = await idle();
  const faultAt = masters.clock.wall();
  masters.server.full = true;
  new SchedulerClient(masters.leader(), "f1");
  await masters.run(19_000);
  masters.server.full = false;
  assertOneGap(t, await history(masters), faultAt, 19_000, 1_100);
});

test("5.10 the time in which calls wait behind other transactions is one stall, although each of those is quick", async (t) => {
  await using masters = await idle(["m1"]);
  const { store, master } = masters.leader();
  const originals = { commit: store.commit.bind(store), barrier: store.barrier.bind(store) };
  for (const [name, original] of Object.entries(originals)) {
    store[name] = (...args) => new Promise((resolve) => masters.clock.after(400, resolve)).then(() => original(...args));
  }
  const call = () => master.operators.call({ allowStale: false, call: { $case: "getStatus", value: {} } }, { principal: "" });
  const faultAt = masters.clock.wall();
  const calls = [call()];
  await masters.run(100);
  // Each call just misses a transaction, and so takes about 700 ms.
  for (let round = 0; round < 10; round += 1) {
    calls.push(call());
    await masters.run(400);
  }
  Object.assign(store, originals);
  const gaps = (await history(masters)).flatMap(gapsOf);
  await Promise.all(calls);
  t.is(gaps.length, 1);
  t.true(gaps[0].beganAtMs <= faultAt + 100 && gaps[0].durationMs >= 4_000, JSON.stringify(gaps));
});

test("5.10 a row lists the longest stalls, and counts the others", async (t) => {
  await using masters = await idle(["m1"]);
  for (let round = 0; round < LISTED_STALLS + 3; round += 1) {
    await loseQuorum(masters, round === 0 ? 3_500 : 2_000);
    await masters.run(200);
  }
  const [{ stalls }] = await history(masters);
  t.deepEqual([stalls.listed.length, stalls.omitted], [LISTED_STALLS, 3]);
  t.true(stalls.listed[0].durationMs >= 3_500 && stalls.omittedMs >= 6_000);
});
