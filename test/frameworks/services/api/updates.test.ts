/** A request removes or stops only what it asks for. */
import test from "ava";
import { applyAs } from "../../../../src/frameworks/services/api/access.ts";
import { definitions } from "../definitions.ts";
import { idle, startApi, userOf } from "./in-process.ts";

const SHOP = {
  id: "/shop",
  dependencies: ["/base"],
  apps: [idle("web")],
  groups: [{ id: "db", dependencies: ["/disk"], apps: [idle("main")], groups: [{ id: "old", apps: [idle("copy")] }] }],
};
const names = (queries) => queries.serviceIds().map((id) => id.split("/").at(-1));

for (const [route, body, expected] of [
  ["PUT /v2/groups/shop", {}, "main copy web"],
  ["PUT /v2/groups/shop", { apps: [idle("new")], groups: null }, "main copy new"],
  ["PUT /v2/groups/shop", { groups: [] }, "web"],
  ["PUT /v2/groups/shop", { groups: [{ id: "db" }] }, "main copy web"],
  ["PUT /v2/groups/shop", { groups: [{ id: "db", apps: [] }] }, "copy web"],
  ["PUT /v2/groups/shop", { groups: [{ id: "db", groups: [] }] }, "main web"],
  ["PUT /v2/groups/shop", { groups: [{ id: "db/old" }] }, "main copy web"],
  ["PUT /v2/groups/shop", { groups: [{ apps: [] }] }, "main copy web"],
  ["PUT /v2/groups/shop?dryRun=true", { apps: [], groups: [] }, "main copy web"],
  ["PUT /v2/groups", { id: "/", apps: [] }, "main copy web"],
  ["PUT /mesarch/v1/services", { id: "/shop", apps: [], groups: [] }, "main copy web"],
] as any) {
  test(`${route} with ${JSON.stringify(body)} leaves ${expected}, and the dependencies`, async (t) => {
    const { succeed, queries } = await startApi(t);
    await succeed("POST /v2/groups", SHOP);
    await succeed(route, body);
    t.is(names(queries).join(" "), expected);
    t.deepEqual(queries.group("/shop").dependencies, ["/base"]);
    if (expected !== "web") t.deepEqual(queries.group("/shop/db").dependencies, ["/disk"]);
  });
}

test("an empty list removes dependencies, and pruning removes all that the document omits", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("POST /v2/groups", SHOP);
  await succeed("PUT /v2/groups/shop/db", { dependencies: [] });
  t.deepEqual(queries.group("/shop/db").dependencies, []);
  await succeed("PUT /mesarch/v1/services?prune=true", { id: "/shop", apps: [idle("web")] });
  t.deepEqual([names(queries), queries.group("/shop").dependencies], [["web"], []]);
});

test("the rollback of a group is refused, but a saved group may keep its version", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  const { version } = await succeed("POST /v2/groups", SHOP);
  await succeed("PUT /v2/apps/shop/web", { mem: 64 });
  const saved = await succeed("GET /v2/groups/shop");
  for (const rest of [{}, { apps: [], groups: [] }, { apps: [idle("new")] }, { scaleBy: 0 }, saved]) {
    t.regex((await call("PUT /v2/groups/shop", { ...rest, version })).message, /groups have no stored versions/);
  }
  for (const mem of [32, 48]) await succeed("PUT /v2/groups/shop", { ...saved, apps: [{ ...saved.apps[0], mem }] });
  t.deepEqual([names(queries), queries.definition("/shop/web").app.mem], [["main", "copy", "web"], 48]);
});

test("an entry with only a version rolls its app back", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  const { version } = await succeed("POST /v2/apps", idle("web"));
  await succeed("PUT /v2/apps/web", { cmd: "other" });
  await succeed("PUT /v2/apps", [{ id: "web", version }]);
  t.is(queries.definition("/web").app.cmd, "serve");
  t.like(await call("PUT /v2/apps", [{ id: "web", version: "2001-01-01T00:00:00Z" }]), { code: "invalid" });
});

test("scaleBy applies to the group that the body names", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("PUT /v2/apps", [idle("/a/web", { instances: 2 }), idle("/b/web", { instances: 2 })]);
  await succeed("PUT /v2/groups?force=true", { id: "/a", scaleBy: 0 });
  await succeed("PUT /v2/groups/b?force=true", { id: "b", scaleBy: 1.5 });
  t.deepEqual(
    queries.serviceIds().map((id) => queries.definition(id).app.instances),
    [0, 3],
  );
});

test("a forced cancellation keeps the service, and needs the permission to stop it", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  const { deploymentId } = await succeed("PUT /v2/apps/web", idle("web", { instances: 2 }), "bob");
  const route = `DELETE /v2/deployments/${deploymentId}`;
  t.like(await call(`${route}?force=true`, undefined, "eve"), { code: "not_found" });
  t.like(await call(`${route}?force=true`, undefined, "viewer"), { code: "refused" });
  for (const force of [false, true]) await succeed(`${route}?dryRun=true&force=${force}`);
  await succeed(`${route}?force=true`, undefined, "operator");
  t.deepEqual([queries.deployments(), queries.definition("/web").app.instances], [[], 2]);
});

test("the dry run of a kill stops nothing", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("POST /v2/apps", idle("web", { instances: 1 }));
  const before = queries.instances("/web");
  await succeed("POST /v2/tasks/delete?dryRun=true", { ids: [before[0].taskId] });
  t.deepEqual(queries.instances("/web"), before);
});

test("a service is not created in a group that another tenant defines while the request is being authorized", async (t) => {
  const { succeed, context, queries } = await startApi(t);
  const authorizeLaunch = () => succeed("POST /v2/groups", { id: "/shop" }, "bob").then(() => ({ principal: "eve" }));
  await t.throwsAsync(applyAs(context, { ...userOf("eve"), authorizeLaunch }, definitions(idle("/shop/web")), {}), { code: "conflict" });
  t.deepEqual(queries.serviceIds(), []);
});
