import test from "ava";
import { plantedBugs } from "../../../chaos/bugs/seeds.ts";
import { bugsForCommit, sampleOfBugs } from "../../../chaos/bugs/rotation.ts";
import { parseHunt } from "../../../chaos/bugs/options.ts";

test("each commit selects three different bugs, and every bug of the rotation gets its turn", (t) => {
  const pool = plantedBugs.filter(({ inRotation }) => inRotation);
  const selections = pool.map((_, index) => bugsForCommit(index.toString(16).padStart(8, "0").padEnd(40, "f")));
  for (const bugs of selections) t.is(new Set(bugs).size, 3);
  t.is(new Set(selections.flat()).size, pool.length);
});

test("--commit takes only a hash", (t) => {
  t.is(parseHunt(["--commit", "0a1b"]).commit, "0a1b");
  t.throws(() => parseHunt(["--commit", "HEAD"]), { message: /hexadecimal/ });
});

test("a sample has the requested size, and every bug is in the sample of some hash", (t) => {
  const samples = plantedBugs.map((_, index) => sampleOfBugs(index.toString(16), 10));
  t.deepEqual(new Set(samples.map(({ length }) => length)), new Set([10]));
  t.is(new Set(samples.flat()).size, plantedBugs.length);
});
