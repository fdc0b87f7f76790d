import test from "ava";
import { sendHeartbeats } from "../../../src/sdk/scheduler/instance.ts";

function intervalOf(options) {
  const delays = [];
  sendHeartbeats({ ended: new Promise(() => {}) }, options, { after: (ms) => void delays.push(ms) });
  return delays[0];
}

test("18.10 an instance that names its host sends a heartbeat at least every second", (t) => {
  t.is(intervalOf({ takeoverAfterMs: 60_000 }), 15_000);
  t.is(intervalOf({ takeoverAfterMs: 60_000, host: "h" }), 1_000);
  t.is(intervalOf({ takeoverAfterMs: 1_000, host: "h" }), 250);
});
