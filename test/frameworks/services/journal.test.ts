import test from "ava";
import { features } from "../../../src/frameworks/services/assembly/features.ts";
import { ServicesMachine } from "../../../src/frameworks/services/machine/machine.ts";
import { defaultSettings } from "../../../src/frameworks/services/machine/settings.ts";
import { MemoryStore } from "../../../src/sdk/index.ts";
import { idle, startApi } from "./api/in-process.ts";

const COUNT = 45;
const group = (env = {}, count = COUNT) => ({ id: "/shop", apps: Array.from({ length: count }, (_, index) => idle(`s${index}`, { env })) });

const FILLER = "filler/";

async function fill(store, share: number) {
  const value = new Uint8Array(32_768);
  for (let n = 0; store.usage.bytes < store.usage.maxBytes * share; n++) await store.write([{ key: FILLER + n, value }]);
}

/** Sends a request to a term that dies after so many writes. Returns the store, and whether the request needed more of them. */
async function interrupt(t, writes: number, route: string, body?: unknown, storeOptions = {}) {
  const store = new MemoryStore(storeOptions);
  const { succeed, call, queries } = await startApi(t, {}, store);
  await succeed("PUT /mesarch/v1/services", group());
  const before = queries.service("/shop/s0").runVersion;
  if (storeOptions.maxBytes !== undefined) await fill(store, 0.96);
  const write = store.write.bind(store);
  const died = Promise.withResolvers<boolean>();
  store.write = (changes) => (writes-- > 0 ? write(changes) : (died.resolve(true), new Promise(() => {})));
  const isInterrupted = await Promise.race([died.promise, call(route, body).then(() => false)]);
  const copy = new MemoryStore();
  for await (const { key, value } of store.entries()) if (!key.startsWith(FILLER)) await copy.write([{ key, value }]);
  return { store: copy, before, isInterrupted };
}

for (const [route, body, storeOptions] of [
  ["POST /mesarch/v1/restart/shop?force=true"],
  ["DELETE /mesarch/v1/services/shop?force=true"],
  ["DELETE /v2/groups/shop?force=true", undefined, { maxBytes: 8 * 2 ** 20 }],
  ["PUT /v2/groups/shop?force=true", group({ LARGE: "x".repeat(18_000) })],
]) {
  test(`18.13 a takeover completes ${route} for all services of a group, or for none`, async (t) => {
    const counts = [];
    for (let isInterrupted = true, writes = 0; isInterrupted; writes++) {
      const outcome = await interrupt(t, writes, route, body, storeOptions);
      isInterrupted = outcome.isInterrupted;
      const { queries } = await startApi(t, {}, outcome.store);
      const views = group().apps.map(({ id }) => queries.service(`/shop/${id}`));
      counts.push(views.filter((view) => view?.runVersion !== outcome.before || view.status === "removing").length);
      t.deepEqual((await outcome.store.list({ prefix: "journal/" })).entries, []);
    }
    t.true(counts.length > 2, "the change needs several writes");
    t.deepEqual([...new Set(counts)], [0, COUNT]);
  });
}

test("18.13 a term that loads the state without completing the journal makes it void", async (t) => {
  const { store } = await interrupt(t, 1, "POST /mesarch/v1/restart/shop?force=true");
  const machine = new ServicesMachine({ ...defaultSettings, idPrefix: "other", principal: "" }, features, Date.now());
  for (const prefix of machine.loadOrder) for await (const { key, value } of store.entries(prefix)) machine.load(key, value);
  machine.finishLoading();
  for (const change of machine.take(Date.now()).writes) await store.write([change]);
  const { queries } = await startApi(t, {}, store);
  const last = `/shop/s${COUNT - 1}`;
  t.is(queries.service(last).runVersion, machine.queries.service(last).runVersion);
});
