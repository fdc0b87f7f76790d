import test from "ava";
import { withRecordFormat } from "../../../src/frameworks/common/record-format.ts";
import { MemoryStore } from "../../../src/sdk/index.ts";

const formatOf = async (store) => new TextDecoder().decode((await store.get("format"))?.value);

test("a missing format number is stored only once the store has grown, so a full etcd blocks neither the start nor a removal", async (t) => {
  const store = new MemoryStore();
  await store.write([{ key: "job/a", value: "{}" }]);
  const term = await withRecordFormat({ store }, "cron", 1);
  await term.store.write([{ key: "job/a", value: null }]);
  t.is(store.usage.keys, 0);
  await term.store.write([{ key: "job/b", value: "{}" }]);
  t.is(await formatOf(store), "1");
});

test("a higher format is stored before the term begins, and an older version then refuses the records", async (t) => {
  const store = new MemoryStore();
  await withRecordFormat({ store }, "cron", 2);
  await t.throwsAsync(withRecordFormat({ store }, "cron", 1), { code: "refused", message: /have format 2, but this version reads only up to 1/ });
  t.is(await formatOf(store), "2");
});
