/** The TypeScript SDK and the Java driver fulfil the same duties. */
import test, { type ExecutionContext } from "ava";
import { type LineClient, SdkClient } from "./duties/client.ts";
import { type Scenario, scenarios } from "./duties/scenarios.ts";
import { ScriptedCluster } from "./duties/scripted-cluster.ts";
import { usePrograms, JavaPrograms } from "./java-programs.ts";

const programs = usePrograms();

async function run(t: ExecutionContext, scenario: Scenario, start: (master: string) => LineClient): Promise<void> {
  using cluster = await ScriptedCluster.start();
  await scenario(t, cluster, async ({ address } = cluster.first) => {
    const client = start(address);
    await client.printed("subscribed");
    return client;
  });
}

for (const [duty, scenario] of Object.entries(scenarios)) {
  test(`the SDK ${duty}`, (t) =>
    run(t, scenario, (master) => {
      const client = new SdkClient(master);
      t.teardown(() => client[Symbol.dispose]());
      return client;
    }));

  test.serial.skipIf(JavaPrograms.missing)(`the Java driver ${duty}`, (t) =>
    run(t, scenario, (master) => programs().start(t, "DutiesClient", [master], { env: { MESARCH_FAILOVER_CALLBACKS: "mesos" } })),
  );
}
