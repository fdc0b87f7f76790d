import test from "ava";
import { loadStore } from "../../../src/frameworks/common/load-store.ts";
import { MemoryStore, systemClock } from "../../../src/sdk/index.ts";

for (const [title, valueBytes, expected] of [
  ["a small store is read in one request", 1, [undefined]],
  ["a large store is read one prefix at a time", 400_000, ["b/", "a/"]],
]) {
  test(`${title}, and loaded in the order of the prefixes`, async (t) => {
    const store = new MemoryStore();
    for (const key of ["a/1", "a/2", "b/1", "other/1"]) await store.write([{ key, value: new Uint8Array(valueBytes) }]);
    const [requests, loaded] = [[], []];
    const entries = (prefix) => {
      requests.push(prefix);
      return store.entries(prefix);
    };
    await loadStore({ usage: store.usage, entries }, ["b/", "a/"], { load: (key) => loaded.push(key) }, systemClock);
    t.deepEqual(loaded, ["b/1", "a/1", "a/2"]);
    t.deepEqual(requests, expected);
  });
}
