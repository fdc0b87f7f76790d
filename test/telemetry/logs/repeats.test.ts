import test from "ava";
import { Repeats } from "../../../src/telemetry/logs/repeats.ts";

test("the same refusal is told once a minute, with how often it came meanwhile; another at once", (t) => {
  const repeats = new Repeats();
  const at = (now: number, reason = "refused"): number | undefined => repeats.take("no link", reason, now);
  t.deepEqual([at(0), at(1_000), at(59_999), at(60_000), at(61_000)], [0, undefined, undefined, 2, undefined]);
  t.deepEqual([at(62_000, "timed out"), at(63_000)], [0, 0]);
});
