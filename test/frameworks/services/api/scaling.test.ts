import test from "ava";
import { apply } from "../../../../src/frameworks/services/machine/changes/apply.ts";
import { SimulatedCluster } from "../driver.ts";
import { clientOf, idle } from "./in-process.ts";

for (const [route, body] of [
  ["PUT /v2/groups/shop", { scaleBy: 2 }],
  ["PUT /v2/apps", [{ id: "/shop/migrate", instances: 0 }]],
] as const) {
  test(`${route} with ${JSON.stringify(body)} does not repeat a failed release step`, async (t) => {
    const cluster = new SimulatedCluster(1);
    const call = clientOf({
      services: { queries: cluster.machine.queries, apply: async (given, options) => cluster.command((state) => apply(state, given, options)) },
      names: { checkFree: () => {}, warningsOf: () => [] },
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
