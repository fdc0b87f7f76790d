/** A simulated process: what reaches it does so in order, whatever is done to it. */
import test from "ava";
import { Chance } from "../../../../chaos/sim/world/chance.ts";
import { SimProcess, VirtualTime } from "../../../../chaos/sim/world/virtual-time.ts";

test("what reaches a process as it wakes up waits behind what reached it while it was frozen", async (t) => {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const process = new SimProcess(time, "p", "h");
  const heard: number[] = [];
  const deliver = (number: number): void => process.deliver(() => heard.push(number));
  process.freeze();
  for (let number = 0; number < 10; number += 1) deliver(number);
  process.thaw();
  deliver(10);
  // Of one moment, and in between: it is frozen once more before it has caught up.
  for (let number = 11; number < 20; number += 1) time.after(0, () => deliver(heard.length + 100));
  time.after(0, () => process.freeze());
  time.after(5, () => process.thaw());
  await time.runUntil(10);
  t.deepEqual(heard.slice(0, 11), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  t.is(heard.length, 20);
});

test("the time for which a process ran stands still while it is frozen", async (t) => {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const process = new SimProcess(time, "p", "h");
  await time.runUntil(100);
  process.freeze();
  await time.runUntil(300);
  process.freeze();
  t.is(process.ranMs, 100);
  process.thaw();
  process.thaw();
  await time.runUntil(350);
  t.is(process.ranMs, 150);
});
