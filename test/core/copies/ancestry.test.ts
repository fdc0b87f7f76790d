import test from "ava";
import { ancestryOfWriter, branch, contains, endOfGeneration } from "../../../src/core/copies/ancestry.ts";

const third = branch(branch([endOfGeneration(1)], "1-20", 2), "2-50", 3);

test("21.12: an ancestry contains the snapshots up to each beginning, and none that was left behind", (t) => {
  t.deepEqual(
    ["1-10", "1-20", "1-30", "2-40", "2-60", "3-70"].filter((id) => contains(third, id)),
    ["1-10", "1-20", "2-40", "3-70"],
  );
});

test("21.12: a generation that begins with an earlier snapshot drops the later ancestors, and knows none of a replaced one", (t) => {
  t.deepEqual(branch(third, "2-40", 4), ["1-20", "2-40", endOfGeneration(4)]);
  t.deepEqual(branch(third, "2-60", 4), ["2-60", endOfGeneration(4)]);
});

test("21.12: a writer whose generation an earlier release began knows only that beginning", (t) => {
  t.deepEqual(ancestryOfWriter(4, third, "2-40"), ["2-40", endOfGeneration(4)]);
  t.false(contains(ancestryOfWriter(4, undefined, undefined), "3-70"));
});
