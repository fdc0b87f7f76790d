import test from "ava";
import { Semaphore } from "../../../src/util/async/semaphore.ts";

test("a semaphore limits its holders and serves waiters in FIFO order", async (t) => {
  const semaphore = new Semaphore(2);
  const taken: number[] = [];
  const take = async (n: number): Promise<void> => {
    await semaphore.acquire();
    taken.push(n);
  };
  const all = [1, 2, 3, 4].map(take);
  await Promise.all(all.slice(0, 2));
  t.deepEqual(taken, [1, 2]);
  semaphore.release();
  const late = take(5);
  await all[2];
  t.deepEqual(taken, [1, 2, 3]);
  semaphore.release();
  semaphore.release();
  await Promise.all([...all, late]);
  t.deepEqual(taken, [1, 2, 3, 4, 5]);
});
