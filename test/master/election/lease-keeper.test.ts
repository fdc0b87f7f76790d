/** When the lease under a master's candidate keys is renewed, and when it is left to end (2.7). */
import { setImmediate as turn } from "node:timers/promises";
import test from "ava";
import { delay } from "../../../src/util/async/abort.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { LeaseKeeper } from "../../../src/master/election/lease-keeper.ts";
import type { ElectionPort } from "../../../src/core/interfaces/registry.ts";
import { StoreUnavailable } from "../../../src/core/interfaces/store-errors.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Masters } from "../masters.ts";

const TTL_MS = 6_000;

function keeping() {
  const clock = new ManualClock();
  const renewedAt: number[] = [];
  const store = {
    grants: 0,
    givenMs: TTL_MS,
    keepAlive: async (): Promise<boolean> => true,
  };
  const election = {
    grantLease: async () => {
      store.grants += 1;
      return store.givenMs / 1_000;
    },
    keepAlive: () => {
      renewedAt.push(clock.now());
      return store.keepAlive();
    },
  } as unknown as ElectionPort;
  const telemetry = new TelemetryRecorder();
  const lease = new LeaseKeeper(election, TTL_MS, clock, telemetry.log);
  const ending = new AbortController();
  const running = lease.run(ending.signal);
  const run = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100) {
      clock.advance(100);
      await turn();
    }
  };
  const stop = async (): Promise<void> => {
    ending.abort();
    await running;
  };
  return { clock, lease, store, telemetry, renewedAt, run, signal: ending.signal, [Symbol.asyncDispose]: stop };
}

test("2.7 the lease is renewed each third of its TTL while transactions are answered", async (t) => {
  await using keeper = keeping();
  await keeper.lease.ensure(keeper.signal);
  for (let seconds = 0; seconds < 12; seconds += 1) {
    keeper.lease.proved(keeper.clock.now());
    await keeper.run(1_000);
  }
  t.deepEqual(keeper.renewedAt, [2_000, 4_000, 6_000, 8_000, 10_000, 12_000]);
  t.is(keeper.store.grants, 1);
});

test("2.6 a standby rests only while its last proof lasts, and that time is no silence of the store", async (t) => {
  await using keeper = keeping();
  await keeper.lease.ensure(keeper.signal);
  await keeper.run(3_000);
  t.true(keeper.lease.restFor(1_000));
  await keeper.run(1_000);
  t.false(keeper.lease.restFor(1_000));
  t.deepEqual([keeper.lease.provedAt, keeper.lease.answeredUntil], [0, 3_000]);
});

test("2.7 without a transaction answered that was sent within a TTL it is not renewed, however well renewals are answered", async (t) => {
  await using keeper = keeping();
  await keeper.lease.ensure(keeper.signal);
  await keeper.run(12_000);
  t.deepEqual(keeper.renewedAt, [2_000, 4_000], "the grant is proof for a TTL; its renewal is none");
  keeper.lease.proved(8_000);
  keeper.lease.proved(1_000);
  await keeper.run(2_000);
  t.deepEqual(keeper.renewedAt, [2_000, 4_000], "sent a TTL ago");
  keeper.lease.proved(10_001);
  keeper.lease.proved(1_000);
  await keeper.run(2_000);
  t.deepEqual(keeper.renewedAt, [2_000, 4_000, 16_000], "sent just less than that ago; an older proof that arrives late takes nothing back");
});

test("2.7 a lease that is said to have ended is granted anew by whoever queues next, and renewed all the same until then", async (t) => {
  await using keeper = keeping();
  const prove = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 1_000) {
      keeper.lease.proved(keeper.clock.now());
      await keeper.run(1_000);
    }
  };
  await prove(4_000);
  t.deepEqual(keeper.renewedAt, [], "there is none yet");
  await keeper.lease.ensure(keeper.signal);
  keeper.store.keepAlive = () => Promise.reject(new StoreUnavailable("keep-alive", "memory", "no answer", true));
  await prove(4_000);
  t.deepEqual(keeper.renewedAt, [6_000, 8_000]);
  keeper.store.keepAlive = async () => false;
  await prove(4_000);
  t.deepEqual(keeper.renewedAt, [6_000, 8_000, 10_000, 12_000], "it may be a member that has not heard of it yet");
  await keeper.lease.ensure(keeper.signal);
  t.is(keeper.store.grants, 2);
});

test("2.7 a lease that lasts longer than was asked is said so once, and not taken for ended before", async (t) => {
  await using keeper = keeping();
  keeper.store.givenMs = 9_000;
  await keeper.lease.ensure(keeper.signal);
  await keeper.run(1_000);
  keeper.lease.lost();
  await keeper.lease.ensure(keeper.signal);
  t.deepEqual(keeper.telemetry.lines.filter(({ message }) => message.startsWith("etcd grants leases of 9 s instead of 6 s")).length, 1);
  keeper.store.keepAlive = async () => false;
  await keeper.run(8_000);
  t.false(keeper.lease.mayHaveExpired);
  await keeper.run(1_000);
  t.true(keeper.lease.mayHaveExpired);
});

/** From now on each answer of every store comes so late; counts renewals by master. */
function slowDown(masters: Masters, ms: number): Map<string, number> {
  const renewals = new Map([...masters.nodes.keys()].map((name) => [name, 0]));
  const slow = async <T>(answer: Promise<T>): Promise<T> => {
    await delay(ms, undefined, masters.clock);
    return answer;
  };
  for (const [name, { store }] of masters.nodes) {
    const { barrier, commit, keepAlive } = store;
    store.barrier = (...args) => slow(barrier.apply(store, args));
    store.commit = (...args) => slow(commit.apply(store, args));
    store.keepAlive = (...args) => {
      renewals.set(name, renewals.get(name)! + 1);
      return slow(keepAlive.apply(store, args));
    };
  }
  return renewals;
}

test("2.7 of a leader and of a standby counts when the transaction was sent, not when it was answered", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2"]);
  const renewals = slowDown(masters, 5_100);
  // What was answered before is proof for a TTL.
  await masters.run(5_000);
  for (const name of renewals.keys()) renewals.set(name, 0);
  await masters.run(10_000);
  t.deepEqual([...renewals], [["m1", 0], ["m2", 0]]);
});

test("2.7, 3.6 a store that takes just less than three seconds for each answer costs nobody the leadership", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1", "m2"]);
  const renewals = slowDown(masters, 2_900);
  await masters.run(30_000);
  t.deepEqual(masters.leaders(), ["m1"]);
  t.is(masters.node("m1").telemetry.lines.filter(({ message }) => message === "leading").length, 1);
  // No two further apart than the lease lasts.
  t.true(renewals.get("m1")! >= 17, `${renewals.get("m1")} renewals`);
});
