import test from "ava";
import { MemoryStore } from "../../../../src/sdk/index.ts";
import { idle, startApi } from "./in-process.ts";

const group = (...apps) => ({ id: "/shop", apps });
const effects = ({ changes }) => changes.map(({ id, action, differences }) => [id, action, differences.map(({ field }) => field)]).toSorted();
const changed = group(idle("web", { mem: 64 }), idle("same"), idle("new"));

for (const [route, body] of [
  ["PUT /mesarch/v1/services?prune=true&", changed],
  ["POST /mesarch/v1/restart/shop?"],
  ["DELETE /mesarch/v1/services/shop?"],
]) {
  test(`18.13 a repetition of ${route} after a takeover changes nothing, and reports what the request did`, async (t) => {
    const store = new MemoryStore();
    const before = await startApi(t, {}, store);
    await before.succeed("PUT /mesarch/v1/services", group(idle("web"), idle("same"), idle("old")));
    const first = await before.succeed(`${route}force=true&requestId=1`, body);
    const { succeed, queries } = await startApi(t, {}, store);
    const version = queries.service("/shop/web")?.version;
    t.deepEqual(effects(await succeed(`${route}force=true&requestId=1`, body)), effects(first));
    t.is(queries.service("/shop/web")?.version, version);
  });
}

test("another request, or another caller with the same id, is not taken for a repetition", async (t) => {
  const { succeed, call } = await startApi(t);
  await succeed("PUT /mesarch/v1/services", idle("web"));
  await succeed("DELETE /mesarch/v1/services/web?requestId=1&force=true");
  t.like(await call("DELETE /mesarch/v1/services/web?requestId=2"), { code: "not_found" });
  t.like(await call("DELETE /mesarch/v1/services/web?requestId=1", undefined, "bob"), { code: "not_found" });
});
