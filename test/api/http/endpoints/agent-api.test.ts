import test from "ava";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { recordsOf } from "../../../../src/api/http/endpoints/agent-api.ts";
import { JSON_TYPE } from "../../../../src/api/http/media-types.ts";

test("the output stream of a silent container gets a heartbeat within 30 s, as the Mesos CLI requires", async (t) => {
  const clock = new ManualClock();
  const silent: AsyncIterable<never> = { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => {}) }) };
  const records = recordsOf(silent, JSON_TYPE, clock);
  const first = records.next();
  await new Promise((resolve) => setImmediate(resolve));
  clock.advance(25_000);
  const received = await Promise.race([first, new Promise<undefined>((resolve) => setImmediate(() => setImmediate(resolve)))]);
  t.regex(Buffer.from(received?.value ?? []).toString(), /^\d+\n\{"type":"CONTROL","control":\{"type":"HEARTBEAT"/);
});
