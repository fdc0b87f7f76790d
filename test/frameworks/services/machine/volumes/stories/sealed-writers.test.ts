/** Stories in which an index continues with a sealed set. */
import test from "ava";
import { play, type Step } from "./story.ts";

test("21.15 a copy keeps the writes that a sealed writer had lost, if a restore of etcd has forgotten that loss", (t) => {
  const steps: Step[] = [
    ["switch off the writer", 0, 1],
    ["recover", 7, 12],
    ["switch all on", 5, 12],
    ["save the machines", 7, 12],
    ["back up etcd", 12, 12],
    ["restore the writer's machine", 0, 12],
    ["switch off", 0, 1],
    ["switch back", 17, 12],
    ["restore etcd", 1, 15],
  ];
  t.is(play({ recoversAutomatically: false, hasBackups: false, steps }), undefined);
});
