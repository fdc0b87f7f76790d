import test from "ava";
import { RevisionTimes } from "../../../src/core/election/revision-times.ts";

function seeing(revisions) {
  const times = new RevisionTimes();
  revisions.forEach((revision, second) => times.note(revision, 1_000 * second, 1_000 * second + 10));
  return times;
}

test("5.6 a revision was committed between the last transaction that missed it and the first that saw it", (t) => {
  const times = seeing([5, 5, 9, 9, 12]);
  t.deepEqual(times.boundsOf(7, 9_000), { afterAt: 1_000, beforeAt: 2_010 });
  t.deepEqual(times.boundsOf(9, 9_000), { afterAt: 1_000, beforeAt: 2_010 });
  t.deepEqual(times.boundsOf(5, 9_000), { afterAt: -Infinity, beforeAt: 10 });
  t.deepEqual(times.boundsOf(13, 9_000), { afterAt: 4_000, beforeAt: 9_000 });
});

test("5.6 the revisions before a restore date nothing", (t) => {
  t.deepEqual(seeing([5, 9, 6]).boundsOf(6, 9_000), { afterAt: -Infinity, beforeAt: 2_010 });
});

test("5.6 only recent revisions are dated", (t) => {
  const times = seeing(Array.from({ length: 300 }, (_, index) => index));
  t.is(times.boundsOf(100, 400_000).afterAt, -Infinity);
  t.is(times.boundsOf(250, 400_000).afterAt, 249_000);
});
