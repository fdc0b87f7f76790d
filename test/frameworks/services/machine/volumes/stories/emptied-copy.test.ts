/** A reduced story about a copy that loses its snapshots during a recovery. */
import test from "ava";
import { play, type Step } from "./story.ts";

test("21.5 a recovery fails if its copy turns out to have no snapshot", (t) => {
  const steps: Step[] = [
    ["turn to an index", 1, 0],
    ["save the machines", 15, 12],
    ["switch off a copy", 8, 45],
    ["switch off the writer", 7, 45],
    ["swap the hosts", 8, 45],
    ["restore the writer's machine", 1, 12],
    ["follow an advice", 14, 12],
  ];
  t.is(play({ recoversAutomatically: true, hasBackups: false, hasSecondIndex: true, steps }), undefined);
});
