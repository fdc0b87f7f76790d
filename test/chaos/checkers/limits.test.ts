import test from "ava";
import { calm } from "../history-builder.ts";
import { accepted, rejected, untested } from "../verdicts.ts";

test("I36: a task that gets more memory than its allocation is a violation", (t) => {
  const storm = () => calm().running("t1").observe("witnessStorm", "witness/t1", { task: "t1", nonce: "n" });
  untested(t, calm().running("t1"), "I36");
  accepted(t, storm(), "I36");
  rejected(t, storm().observe("witnessTook", "witness/t1", { task: "t1", nonce: "n" }), "I36", /t1 got far more memory/);
});
