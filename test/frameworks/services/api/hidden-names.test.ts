/** A response names nothing that the caller may not see. Everything that eve may not see has "private" in its name. */
import test from "ava";
import { idle, startApi } from "./in-process.ts";

for (const [route, body, code] of [
  ["PUT /v2/groups?dryRun=true", { scaleBy: 1 }, "refused"],
  ["PUT /v2/groups", { id: "/", groups: [] }, "refused"],
  ["PUT /v2/groups/pay", { dependencies: ["/pay"] }, "refused"],
  ["DELETE /v2/groups", undefined, "refused"],
  ["DELETE /mesarch/v1/services/pay", undefined, "refused"],
  ["POST /mesarch/v1/restart/pay", undefined, "refused"],
  ["POST /v2/apps", idle("/ads", { dependencies: ["/pay"] }), "invalid"],
] as any) {
  test(`${route} with ${JSON.stringify(body)} names no other tenant's service, group, user or secret`, async (t) => {
    const { call, succeed } = await startApi(t);
    const app = idle("/pay/private-group/private", { user: "private", dependencies: ["/ads"], secrets: { key: { source: "private" } } });
    await succeed("PUT /mesarch/v1/secrets/private", "value", "private");
    await succeed("POST /v2/apps", app, "private");
    await succeed("DELETE /mesarch/v1/secrets/private?force=true", undefined, "private");
    const error = await call(route, body, "eve");
    t.like(error, { code });
    t.notRegex(JSON.stringify(error), /private/);
  });
}

test("the holder of a DNS name and the members of a cycle are named only to a caller that may view them", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("POST /v2/apps", idle("/web.shop", { dependencies: ["/a"] }), "bob");
  await succeed("POST /v2/apps", idle("/b", { dependencies: ["/web.shop"] }), "bob");
  for (const app of [idle("/shop/web"), idle("/a", { dependencies: ["/b"] })]) {
    t.regex((await call("POST /v2/apps", app, "bob")).message, /\/web\.shop/);
    t.notRegex((await call("POST /v2/apps", app, "eve")).message, /\/web\.shop/);
  }
});

test("a deployment that includes another tenant's service cannot be cancelled, and does not name it", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed("POST /v2/apps", idle("mine"), "eve");
  const { deploymentId } = await succeed("PUT /v2/apps", [idle("mine", { instances: 1 }), idle("private", { instances: 1, user: "private" })]);
  for (const force of [false, true]) {
    const error = await call(`DELETE /v2/deployments/${deploymentId}?force=${force}`, undefined, "eve");
    t.like(error, { code: "refused" });
    t.notRegex(error.message, /private/);
  }
});

test("differences hide the values that the caller may not read", async (t) => {
  const { succeed } = await startApi(t);
  await succeed("POST /v2/apps", idle("web", { env: { KEY: "private" } }), "bob");
  const { changes } = await succeed("PUT /mesarch/v1/services?dryRun=true", idle("web"), "editor");
  t.deepEqual(changes[0].differences, [{ field: "env.KEY", from: "(hidden)" }]);
});
