/** Stories about the data that a return to an earlier snapshot has replaced. */
import test from "ava";
import { play, type Step } from "./story.ts";

test("I72 the replaced data of a writer goes when its copies are switched off", (t) => {
  const marks = new Map<string, number>();
  const steps: Step[] = [
    ["wait half seconds", 0, 12],
    ["rewind", 0, 12],
    ["switch copies off", 4, 12],
  ];
  t.is(play({ recoversAutomatically: false, hasBackups: false, steps }, marks), undefined);
  t.true(marks.has("replaced data that goes when the copies are switched off"));
});
