import test from "ava";
import { ShareQueue } from "../../../src/util/async/share-queue.ts";
import { type Consumer, Shares } from "../../../src/util/base/shares.ts";

class CountingShares extends Shares {
  attempts = 0;

  override tryAcquire(consumer: Consumer, amount?: number): boolean {
    this.attempts += 1;
    return super.tryAcquire(consumer, amount);
  }
}

test("13.17 all waiting consumers are served, at a cost that is linear in their number", async (t) => {
  const attemptsFor = async (count: number): Promise<number> => {
    const held = new CountingShares(8);
    const queue = new ShareQueue("reports", held, new Shares(100_000));
    const served = await Promise.all(
      Array.from({ length: count }, (_, index) => queue.run({ key: `agent ${index}`, tier: "node" }, async () => index)),
    );
    t.is(new Set(served).size, count);
    t.is(held.used, 0);
    return held.attempts;
  };
  t.true((await attemptsFor(2_000)) < 5 * (await attemptsFor(500)));
});

test("13.17 the fixed limit on waiters applies to one client, but not to a group of clients", async (t) => {
  const outcomes = async (consumer: Consumer): Promise<string[]> => {
    const queue = new ShareQueue("reports", new Shares(100, 1), new Shares(100, 1));
    return (await Promise.allSettled([1, 2, 3].map(() => queue.run(consumer, async () => {})))).map(({ status }) => status);
  };
  t.deepEqual(await outcomes({ key: "agent", tier: "node" }), ["fulfilled", "fulfilled", "rejected"]);
  t.deepEqual(await outcomes({ key: "agents", tier: "node", isGroup: true }), ["fulfilled", "fulfilled", "fulfilled"]);
});
