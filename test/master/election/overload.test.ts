/** Masters that are all slow stop deposing each other (2.11). */
import test from "ava";
import { Masters } from "../masters.ts";

async function trio() {
  const masters = new Masters();
  await masters.start(["m1", "m2", "m3"]);
  await masters.run(5_000);
  return masters;
}

/** Cuts the leader off from the store, and returns the time from its first unanswered transaction until another master leads. */
async function replaceStuckLeader(masters) {
  const [name] = masters.leaders();
  const { store } = masters.node(name);
  const { barrier } = store;
  let sentAt;
  store.barrier = (...args) => ((sentAt ??= masters.clock.now()), barrier.apply(store, args));
  store.link = "hung";
  while (masters.leaders().every((each) => each === name)) await masters.run(50);
  const ms = masters.clock.now() - sentAt;
  Object.assign(store, { barrier, link: "up" });
  await masters.run(5_000);
  return ms;
}

test("2.11 each stuck leader gets twice the time of its predecessor, until a minute has been calm", async (t) => {
  await using masters = await trio();
  for (const [calmMs, limitMs] of [
    [0, 500],
    [0, 1_000],
    [0, 2_000],
    [60_000, 500],
  ]) {
    await masters.run(calmMs);
    const ms = await replaceStuckLeader(masters);
    t.true(ms >= limitMs && ms <= limitMs + 1_500, `${ms} ms with a limit of ${limitMs} ms`);
  }
});

for (const [fault, withinMs] of [
  ["kill", 50],
  ["freeze", 450],
]) {
  test(`2.11 after three stuck leaders, a ${fault} is noticed within ${withinMs} ms`, async (t) => {
    await using masters = await trio();
    for (let count = 0; count < 3; count += 1) await replaceStuckLeader(masters);
    const [name] = masters.leaders();
    masters[fault](name);
    await masters.run(withinMs);
    t.true(masters.leaders().some((each) => each !== name));
  });
}
