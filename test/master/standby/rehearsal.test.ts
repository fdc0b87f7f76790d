import test from "ava";
import { seededRandom } from "../../../src/util/base/random.ts";
import { defaultMasterSettings } from "../../../src/core/master/step/settings.ts";
import { rehearse } from "../../../src/master/standby/rehearsal.ts";

test("D8 a rehearsal plays the whole life of a task: launched, updated, acknowledged, forgotten", async (t) => {
  const bytes: number[] = [];
  const random = { ...seededRandom(1), hex: (count: number) => (bytes.push(count), seededRandom(bytes.length).hex(count)) };
  await rehearse(defaultMasterSettings, random, 1, new AbortController().signal);
  t.true(bytes.filter((count) => count === 16).length >= 5, "a launch id was made on each agent's offer");
});

test("D8 a rehearsal ends when there is a leadership to attend to", async (t) => {
  const stop = new AbortController();
  stop.abort();
  let asked = 0;
  await rehearse(defaultMasterSettings, { ...seededRandom(1), hex: (count) => ((asked += 1), "0".repeat(2 * count)) }, 1_000, stop.signal);
  t.is(asked, 0);
});

test("D8 the event loop has a turn after each scene of a rehearsal", async (t) => {
  let over = false;
  let turns = 0;
  const count = (): void => void (!over && setImmediate(() => ((turns += 1), count())));
  count();
  await rehearse(defaultMasterSettings, seededRandom(1), 1, new AbortController().signal);
  over = true;
  t.true(turns >= 30, `${turns} turns`);
});
