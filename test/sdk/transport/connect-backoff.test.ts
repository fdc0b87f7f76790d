import test from "ava";
import { connectBackoff } from "../../../src/sdk/transport/connect-backoff.ts";

test("a client that lost its leader retries within 10 ms and backs off to at most 100 ms, to keep failovers short", (t) => {
  const pauses = connectBackoff({ uniform: () => 1 });
  const first = Array.from({ length: 10 }, () => pauses.next().value);
  t.true(first[0]! <= 10, `${first[0]}`);
  t.true(Math.max(...first) <= 100, `${first}`);
});
