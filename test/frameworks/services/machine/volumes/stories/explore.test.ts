/** Plays every story of two steps. `scripts/search` plays longer ones. */
import test from "ava";
import { explore } from "./explore.ts";
import { OPERATIONS, startsOf } from "./starts.ts";
import { play } from "./story.ts";

test("the starts of a move include each of its stages", (t) => {
  const stageAt = (start) => {
    let stage;
    const noteStage = (_, world) => (stage = world.recorded.set.transfer?.stage);
    play(start, undefined, noteStage, () => false);
    return stage;
  };
  t.deepEqual([...new Set(startsOf(OPERATIONS.move).map(stageAt))], ["reserving", "syncing", "stopping", "handover", "starting", "done"]);
});

test("two searches reach the same states, so a digest of them can guard a refactoring", async (t) => {
  const search = () => Array.fromAsync(explore(["apply"], 1));
  t.deepEqual(await search(), await search());
});

test("I65, I67, I69, I72, I74, I82, I90: every story of two steps, from every start, keeps the promises about data", async (t) => {
  // It takes minutes of one core, which is more than AVA's usual limit on a busy machine.
  t.timeout(40 * 60_000);
  const [marks, red] = [new Map(), []];
  let played = 0;
  for await (const { story, fault } of explore(Object.keys(OPERATIONS), 2, marks)) {
    played++;
    if (fault !== undefined) red.push(`${fault.split("\n")[0]}: npm run sim:volumes -- --story '${JSON.stringify(story)}'`);
  }
  t.log(`${played} stories`);
  t.deepEqual(red, []);
  const expected = [
    "a restore of etcd",
    "a start after a stated loss",
    "a copy destroyed with proof",
    "a volume that becomes plain",
    "a plain volume that gets snapshots",
    "the advice to run data restore copy",
    "a start after the release of a directory",
    "a renamed service on its directory",
  ];
  t.deepEqual(
    expected.filter((mark) => !marks.has(mark)),
    [],
  );
});
