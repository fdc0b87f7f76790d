/** 5.6: what is on record of a time without a leader whose end nobody saw, or not this process. */
import test, { type ExecutionContext } from "ava";
import { epochText } from "../../src/util/base/epoch.ts";
import type { LeaderRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { Masters, SchedulerClient } from "./masters.ts";

const NAMES = ["m1", "m2"] as const;

/** As `mesarch leader history` has it, newest first, once the record is complete. */
async function history(masters: Masters): Promise<LeaderRecord[]> {
  await masters.run(1_000);
  const asked = masters.leader().master.operators.call({ allowStale: false, call: { $case: "getLeaderHistory", value: { limit: 10 } } }, { principal: "" });
  await masters.run(50);
  const { answer } = await asked;
  return answer?.$case === "leaderHistory" ? answer.value.leaders : [];
}

/** Some time after a write of theirs all masters are killed. */
async function killed(atRestMs: number): Promise<Masters> {
  const masters = new Masters();
  await masters.start(NAMES);
  await masters.run(1_000);
  new SchedulerClient(masters.leader(), "f1");
  await masters.run(atRestMs);
  for (const name of NAMES) masters.kill(name);
  return masters;
}

/** Other processes of the same names. */
async function startAgain(masters: Masters): Promise<void> {
  for (const name of NAMES) masters.add(name);
  await masters.run(500);
}

function loseAllKeys({ server }: Masters): void {
  server.apply(server.candidates().map(({ key }) => ({ key })));
}

function between(t: ExecutionContext, value: number | undefined, least: number, most: number): void {
  t.true(value !== undefined && value >= least && value <= most, `${value} ms, not ${least} to ${most}`);
}

/** History, metric and trace are of one mind. */
function agree(t: ExecutionContext, masters: Masters, { cause, phases, epoch }: LeaderRecord): void {
  const { spans, measurements } = masters.leader().telemetry;
  const ofIt = spans.filter(({ attributes }) => attributes["mesarch.failover.id"] === epochText(epoch!));
  const root = ofIt.find(({ name }) => name === "mesarch.failover")!;
  t.is(root.attributes["mesarch.failover.cause"], cause);
  const elected = ofIt.find(({ name }) => name === "mesarch.failover.elected")!;
  t.is(Math.round(elected.endTime! - root.startTime!), Math.round(phases!.electedMs!));
  t.deepEqual(measurements.find(({ name }) => name === "mesarch.failover.total")?.attributes, { cause });
  const measured = measurements.find(({ name, attributes }) => name === "mesarch.failover.duration" && attributes["phase"] === "elected");
  t.is(Math.round(measured!.value * 1_000), Math.round(phases!.electedMs!));
}

test("5.6 all masters were killed: nobody led since their last batch, and that is no bootstrap", async (t) => {
  await using masters = await killed(100);
  await masters.run(8_000);
  loseAllKeys(masters);
  await startAgain(masters);
  const [last, first] = await history(masters);
  t.like(last, { cause: "expiry", previousMaster: "m1" });
  between(t, last!.phases!.electedMs, 8_000, 8_700);
  t.like(first, { cause: "bootstrap", phases: { electedMs: 0 } });
  await masters.run(11_000);
  agree(t, masters, last!);
});

test("5.6 all masters were killed long after the last call: the idle leader's batches show until when it served", async (t) => {
  await using masters = await killed(60_000);
  await masters.run(1_000);
  await startAgain(masters);
  const [last] = await history(masters);
  t.not(last!.cause, "bootstrap");
  between(t, last!.phases!.electedMs, 1_000, 6_500);
});

test("5.6 all leases were revoked: the masters know since when nobody led", async (t) => {
  await using masters = new Masters();
  await masters.start(NAMES);
  await masters.run(60_000);
  const lostAt = masters.clock.wall();
  loseAllKeys(masters);
  await masters.run(3_000);
  const [last] = await history(masters);
  t.is(last!.cause, "expiry");
  const outageMs = last!.electedAtMs - lostAt;
  t.true(outageMs > 0);
  between(t, last!.phases!.electedMs, outageMs - 200, outageMs + 1_100);
});

test("5.2, 2.15 a crashed leader has not handed over, though its key is removed before this master may call it dead", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2"]);
  // Deposed once while alive, it is taken for silent later (2.12).
  masters.node("m1").store.expireLease();
  await masters.run(2_000);
  const asked = masters.leader().master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" });
  await masters.run(1_000);
  await asked;
  t.deepEqual(masters.leaders(), ["m1"]);
  masters.kill("m1");
  await masters.run(300);
  t.deepEqual(masters.leaders(), ["m1"]);
  masters.server.apply(masters.server.candidates().filter(({ key }) => key.startsWith("cand/m1.")).map(({ key }) => ({ key })));
  await masters.run(100);
  t.true(masters.node("m2").master.leading);
  // Until then the killed one counts as leading, too.
  await masters.run(6_000);
  const [last, before] = await history(masters);
  t.like(last, { cause: "crash", master: "m2", previousMaster: "m1" });
  between(t, last!.phases!.electedMs, 300, 350);
  t.is(before!.cause, "handover");
});

async function started(names: readonly string[]): Promise<Masters> {
  const masters = new Masters();
  await masters.start(names);
  await masters.run(1_000);
  return masters;
}

function stepDown(masters: Masters): void {
  masters.leader().master.operators.call({ allowStale: false, call: { $case: "stepDown", value: {} } }, { principal: "" }).catch(() => {});
}

/** Makes a standby's election transactions fail, so that it stays first in the queue without leading. */
function preventElection(masters: Masters, name: string): void {
  masters.node(name).store.promote = () => Promise.reject(new Error("no response"));
}

test("5.6 a leader that loses its lease while it still sends heartbeats has not handed over", async (t) => {
  await using masters = await started(NAMES);
  masters.node("m1").store.expireLease();
  await masters.run(11_000);
  const [last] = await history(masters);
  t.like(last, { cause: "expiry", master: "m2", previousMaster: "m1" });
  agree(t, masters, last!);
});

test("5.6 a handover is recorded as one if its announcement arrives after the election", async (t) => {
  await using masters = await started(NAMES);
  masters.cut("m1", "m2");
  stepDown(masters);
  await masters.run(200);
  t.deepEqual(masters.leaders(), ["m2"]);
  masters.heal("m1", "m2");
  await masters.run(11_000);
  const [last] = await history(masters);
  t.like(last, { cause: "handover", master: "m2", previousMaster: "m1" });
  agree(t, masters, last!);
});

test("5.6 a handover that gives up on unanswered calls is recorded as a handover", async (t) => {
  await using masters = new Masters();
  await masters.start(NAMES, { stopGraceMs: 100 });
  await masters.run(1_000);
  const leader = masters.leader();
  leader.store.commit = () => new Promise(() => {});
  new SchedulerClient(leader, "f1");
  await masters.calm();
  void leader.master.stop();
  t.like((await history(masters))[0], { cause: "handover", master: "m2" });
  t.true(leader.telemetry.lines.some(({ message }) => message.includes("before all calls were answered")));
});

test("5.6 a master that succeeds itself records how its own leadership ended", async (t) => {
  await using masters = await started(["m1"]);
  stepDown(masters);
  await masters.run(2_000);
  masters.node("m1").store.expireLease();
  await masters.run(3_000);
  t.deepEqual((await history(masters)).map(({ cause }) => cause), ["expiry", "handover", "bootstrap"]);
});

for (const [cause, end] of [["crash", (masters: Masters) => masters.kill("m1")], ["handover", stepDown]] as const) {
  test(`5.6 a standby that leaves the queue at its turn does not hide the leader's ${cause}`, async (t) => {
    await using masters = await started(["m1", "m2", "m3"]);
    preventElection(masters, "m2");
    end(masters);
    await masters.run(300);
    void masters.node("m2").master.stop();
    await masters.run(6_000);
    t.like((await history(masters))[0], { cause, master: "m3", previousMaster: "m1" });
  });
}

test("5.6 a handover does not hide the lost lease of the next leader", async (t) => {
  await using masters = await started(["m1", "m2", "m3"]);
  stepDown(masters);
  await masters.run(50);
  masters.node("m2").store.expireLease();
  await masters.run(2_000);
  t.like((await history(masters))[0], { cause: "expiry", master: "m3", previousMaster: "m2" });
});

test("5.6 a master that steps down and gets its turn back from a standby records a handover", async (t) => {
  await using masters = await started(["m1", "m2"]);
  preventElection(masters, "m2");
  stepDown(masters);
  await masters.run(1_000);
  void masters.node("m2").master.stop();
  await masters.run(6_000);
  t.like((await history(masters))[0], { cause: "handover", master: "m1", previousMaster: "m1" });
});

test("5.6 a standby that is stopped during its election does not turn a handover into an expiry", async (t) => {
  await using masters = await started(["m1", "m2", "m3"]);
  const { store, master } = masters.node("m2");
  const [promote, remove] = [store.promote.bind(store), store.remove.bind(store)];
  const removal = Promise.withResolvers<void>();
  store.remove = (...args) => removal.promise.then(() => remove(...args));
  store.promote = (...args) => promote(...args).finally(() => void master.stop());
  stepDown(masters);
  await masters.run(50);
  removal.resolve();
  await masters.run(6_000);
  t.like((await history(masters))[0], { cause: "handover", master: "m3", previousMaster: "m1" });
});
