import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { withHeartbeats } from "../../../src/api/http/with-heartbeats.ts";

test("heartbeats are sent while the source is idle, and the next item is not lost", async (t) => {
  const clock = new ManualClock();
  const later = Promise.withResolvers<string>();
  let isClosed = false;
  const items = withHeartbeats(
    (async function* () {
      try {
        yield "first";
        yield await later.promise;
        yield "more";
      } finally {
        isClosed = true;
      }
    })(),
    "beat",
    1_000,
    clock,
  );
  t.is((await items.next()).value, "first");
  for (let i = 0; i < 2; i += 1) {
    const beat = items.next();
    await new Promise((resolve) => setImmediate(resolve));
    clock.advance(1_000);
    t.is((await beat).value, "beat");
  }
  const next = items.next();
  later.resolve("second");
  t.is((await next).value, "second");
  await items.return();
  await new Promise((resolve) => setImmediate(resolve));
  t.true(isClosed);
});
