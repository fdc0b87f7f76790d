import test from "ava";
import { AgentWorld, launchId, RUNNING } from "./agent-world.ts";

const healthCheck = { type: 2, http: { port: 80, path: "/" }, gracePeriodSeconds: 300 };

/** Returns a function that delivers an input, and returns the health and the labels of each resulting update. */
function running(...keys: string[]) {
  const world = AgentWorld.started();
  const link = world.confirmed();
  link.launch(1, { task: { healthCheck, labels: { labels: keys.map((key) => ({ key, value: "80" })) } } });
  world.run(1, RUNNING);
  link.acknowledge(world.update());
  return (input: object) => {
    world.take();
    world.step({ launchId: launchId(1), ...input });
    const updates = world.said("update");
    for (const update of updates) link.acknowledge(update);
    return updates.map(({ status }) => [status.healthy, ...status.labels.labels.map(({ key, value }) => `${key.split(".")[1]}=${value}`)]);
  };
}

const answered = (code: number) => ({ kind: "checked", which: "health", finding: { kind: "answered", code } });

test("7.7 a failure during the grace period is reported once, without a verdict, and only on request", (t) => {
  const deliver = running("mesarch.diagnose");
  t.deepEqual(deliver(answered(404)), [[undefined, "health_failure=404"]]);
  t.deepEqual(deliver(answered(404)), []);
  t.deepEqual(deliver(answered(200)), [[true, "health_failure="]]);
  t.deepEqual(deliver(answered(500)), [[false, "health_failure=500"]]);
  t.deepEqual(running()(answered(404)), []);
});

test("7.7 other ports are reported until the published one opens, and each label keeps the others", (t) => {
  const deliver = running("mesarch.diagnose", "mesarch.published_ports");
  deliver(answered(404));
  t.deepEqual(deliver({ kind: "scanned", sockets: [], otherPorts: [80, 8080] }), [], "it opened its port during the scan");
  t.deepEqual(deliver({ kind: "scanned", sockets: [], otherPorts: [8080, 8080] }), [[undefined, "health_failure=404", "other_ports=8080"]]);
  const sockets = [{ address: "0.0.0.0", port: 80 }];
  t.deepEqual(deliver({ kind: "scanned", sockets }), [[undefined, "health_failure=404", "loopback_only=false", "other_ports="]]);
});
