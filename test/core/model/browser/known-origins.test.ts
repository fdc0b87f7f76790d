import test from "ava";
import { KnownOrigins, originOfUrl, originsOf } from "../../../../src/core/model/browser/known-origins.ts";

const DAY_MS = 86_400_000;

test("an address has the origins that a browser would send", (t) => {
  t.deepEqual(originsOf("M1.example:443", "https"), ["https://m1.example"]);
  t.deepEqual(originsOf("127.0.0.1:5050", "http"), ["http://127.0.0.1:5050", "http://localhost:5050"]);
  t.deepEqual(originsOf("[fd00::1]:5050", "http"), ["http://[fd00::1]:5050"]);
  t.deepEqual(originsOf("*:5050", "http"), []);
});

test("a published address cannot widen a policy", (t) => {
  t.is(originOfUrl("https://user:pw@h.example:8080/a; script-src *"), "https://h.example:8080");
  for (const url of ["http://*", "http://*.example", "http://a;b", "http://a,b", "http://a'b", "data:,x", "javascript:1", "ws://a", "*", ""]) {
    t.is(originOfUrl(url), undefined, url);
  }
});

test("an origin is remembered for a day after it has left, and current ones are never displaced by former ones", (t) => {
  const origins = new KnownOrigins();
  origins.update(["a", "b"], 0);
  origins.update(["b"], 5 * DAY_MS);
  origins.update(["b"], 5.5 * DAY_MS);
  t.deepEqual([origins.list(6 * DAY_MS - 1), origins.list(6 * DAY_MS)], [["a", "b"], ["b"]]);
  for (let i = 0; i < 1_000; i++) origins.update(["b", `restarted-${i}`], 6 * DAY_MS);
  t.true(origins.has("b", 6 * DAY_MS));
  t.is(origins.list(6 * DAY_MS).length, 64);
});
