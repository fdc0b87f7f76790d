import test from "ava";
import { apply } from "../../../../src/frameworks/services/machine/commands/apply.ts";
import { SimulatedCluster } from "../driver.ts";
import { clientOf, FREE_NAMES, idle, startApi } from "./in-process.ts";

for (const [route, body] of [
  ["PUT /v2/groups/shop", { scaleBy: 2 }],
  ["PUT /v2/apps", [{ id: "/shop/migrate", instances: 0 }]],
] as const) {
  test(`${route} with ${JSON.stringify(body)} does not repeat a failed release step`, async (t) => {
    const cluster = new SimulatedCluster(1);
    const call = clientOf({
      services: { queries: cluster.machine.queries, apply: async (given, options) => cluster.command((state) => apply(state, given, options)) },
      names: FREE_NAMES,
    });
    const stepsAfter = async (target: string, content: unknown): Promise<number> => {
      t.is((await call(target, content, "")).message, undefined);
      cluster.run(12_000);
      return cluster.tasks.size;
    };
    const step = idle("/shop/migrate", { cmd: "crash", cpus: 0.1, mem: 32, releaseStep: true });
    t.is(await stepsAfter("PUT /v2/apps", [step]), 1);
    t.is(await stepsAfter(route, body), 1);
    t.is(await stepsAfter("PUT /v2/apps", [step]), 2);
  });
}

test("without instances, mesarch's API keeps the number, and a full update of Marathon's API sets 1", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("PUT /mesarch/v1/services", idle("/web", { instances: 4 }));
  await succeed("PUT /mesarch/v1/services?force=true", { id: "/web", cmd: "v2" });
  t.is(queries.service("/web")!.app.instances, 4);
  await succeed("PUT /v2/apps/web?force=true&partialUpdate=false", { cmd: "v3" });
  t.is(queries.service("/web")!.app.instances, 1);
});

test("Marathon's API lists a scaling as a version, and returns to its number", async (t) => {
  const { succeed, queries } = await startApi(t);
  await succeed("POST /v2/apps", idle("/web"));
  const { version } = await succeed("PUT /v2/apps/web?force=true", { instances: 3 });
  await succeed("PUT /v2/apps/web?force=true", { instances: 5 });
  t.true((await succeed("GET /v2/apps/web/versions")).versions.includes(version));
  t.false((await succeed("GET /mesarch/v1/services/web")).versions.includes(version));
  await succeed("PUT /v2/apps/web?force=true", { version });
  t.is(queries.service("/web")!.app.instances, 3);
});

test("Marathon's clients see only Marathon's strategies, and lose the other fields only if they change one", async (t) => {
  const { succeed, queries } = await startApi(t);
  const strategies = { upgradeStrategy: { maxUnavailable: 1, maxSurge: 0 }, unreachableStrategy: { replaceWhenSilent: false } };
  await succeed("POST /v2/apps", idle("/web", strategies));
  const { app } = await succeed("GET /v2/apps/web");
  t.deepEqual(app.upgradeStrategy, { minimumHealthCapacity: 1, maximumOverCapacity: 0 });
  t.deepEqual(app.unreachableStrategy, { inactiveAfterSeconds: 0, expungeAfterSeconds: 0 });
  await succeed("PUT /v2/apps/web", { ...app, cmd: "v2" });
  t.like(queries.service("/web")!.app, strategies);
  const upgradeStrategy = { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 };
  await succeed("PUT /v2/apps/web", { ...app, upgradeStrategy });
  t.deepEqual(queries.service("/web")!.app.upgradeStrategy, upgradeStrategy);
});

test("apply names the services that wait longer for a silent host, unless their files ask for that", async (t) => {
  const { succeed } = await startApi(t);
  const noExtra = { instances: 1, upgradeStrategy: { maximumOverCapacity: 0 } };
  const { warnings } = await succeed("PUT /mesarch/v1/services", [
    idle("/capacity", noExtra),
    idle("/delay", { instances: 1, unreachableStrategy: { inactiveAfterSeconds: 300 } }),
    idle("/meant", { ...noExtra, unreachableStrategy: { replaceWhenSilent: false } }),
    idle("/plain", { instances: 1 }),
  ]);
  t.is(warnings.length, 2);
  t.regex(warnings[0], /^\/capacity: .* because maximumOverCapacity is 0/);
  t.regex(warnings[1], /^\/delay: .* because inactiveAfterSeconds is above 0/);
});
