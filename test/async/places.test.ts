import test from "ava";
import { Places } from "../../src/async/places.ts";

test("a semaphore limits its holders and serves waiters in FIFO order", async (t) => {
  const semaphore = new Places(2);
  const taken: number[] = [];
  const take = async (n: number): Promise<void> => {
    await semaphore.take();
    taken.push(n);
  };
  const all = [1, 2, 3, 4].map(take);
  await Promise.all(all.slice(0, 2));
  t.deepEqual(taken, [1, 2]);
  semaphore.giveBack();
  const late = take(5);
  await all[2];
  t.deepEqual(taken, [1, 2, 3]);
  semaphore.giveBack();
  semaphore.giveBack();
  await Promise.all([...all, late]);
  t.deepEqual(taken, [1, 2, 3, 4, 5]);
});
