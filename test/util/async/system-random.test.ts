import test from "ava";
import { systemRandom } from "../../../src/util/async/system-random.ts";

test("buffered random bytes are returned only once, for requests of any length", (t) => {
  const drawn = Array.from({ length: 5_000 }, (_, n) => systemRandom.hex(8 + (n % 9)));
  t.deepEqual(
    [...new Set(drawn.map(({ length }) => length))].sort((a, b) => a - b),
    [16, 18, 20, 22, 24, 26, 28, 30, 32],
  );
  // No sequence of eight bytes repeats, wherever the buffer was split.
  const seen = drawn.map((text) => text.slice(0, 16)).concat(drawn.map((text) => text.slice(-16)).filter((_, n) => n % 9 === 8));
  t.is(new Set(seen).size, seen.length);
  t.regex(systemRandom.hex(20_000), /^[0-9a-f]{40000}$/);
  for (let n = 0; n < 5_000; n += 1) t.true(systemRandom.uniform() < 1);
});
