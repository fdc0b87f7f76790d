import test from "ava";
import { RecentResults } from "../../../src/util/base/recent-results.ts";

test("a result is computed again only after others have displaced it, even if it is undefined", (t) => {
  const results = new RecentResults(2);
  const computed = [];
  for (const key of ["a", "b", "a", "c", "a", "b"]) results.get(key, () => void computed.push(key));
  t.deepEqual(computed, ["a", "b", "c", "b"]);
});

test("a failure is not stored", (t) => {
  const results = new RecentResults(2);
  t.throws(() => results.get("a", () => JSON.parse("{")));
  const second = results.get("a", () => 1);
  t.is(second, 1);
});
