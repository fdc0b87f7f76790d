import test from "ava";
import { newPauses } from "../../../src/sdk/transport/pauses.ts";

test("a client that lost its leader tries again within 10 ms, and never pauses for more than 100 ms: takeovers wait for it", (t) => {
  const pauses = newPauses({ uniform: () => 1 });
  const first = Array.from({ length: 10 }, () => pauses.next().value);
  t.true(first[0]! <= 10, `${first[0]}`);
  t.true(Math.max(...first) <= 100, `${first}`);
});
