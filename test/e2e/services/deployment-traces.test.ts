/** The traces of deployments, as a collector receives them from real daemons. Each test continues from the previous one. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { runCliWithEnv } from "../../support/cli-in-process.ts";
import { MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Collector } from "../../telemetry/collector.ts";

const CALLER_SPAN = "c".repeat(16);

let collector, cluster, env, firstInstance;
let traces = 0;

function startFramework(more = {}) {
  const args = ["service", "serve", `--masters=${cluster.addresses.join()}`, "--ip=127.0.0.1", "--api-port=0", "--dns-port=0"];
  const instance = new MesarchProcess(args, { ...env, ...more });
  cluster.processes.add(instance);
  return instance.start();
}

/** Runs a command in a new trace, and returns the id of that trace. */
async function traced(...args) {
  const traceId = String(++traces).padStart(32, "0");
  const variables = { MESARCH_MASTERS: cluster.addresses.join(), TRACEPARENT: `00-${traceId}-${CALLER_SPAN}-01`, TRACESTATE: "ci=7" };
  const { code, err } = await runCliWithEnv(variables, "service", ...args);
  assert.equal(code, 0, err);
  return traceId;
}

/** Waits until the deployment has succeeded, this many instances are ready, and each has its launch. Every span must have its parent. */
function completeTrace(traceId, instances) {
  return eventually("a complete trace", () => {
    const byId = new Map(collector.spans.flatMap((span) => (span.traceId === traceId ? [[span.spanId, span]] : [])));
    const spans = [...byId.values()];
    const withOutcome = (outcome) => spans.filter(({ attributes }) => attributes?.["mesarch.deployment.outcome"] === outcome);
    const started = new Set(spans.flatMap(({ name, attributes }) => (name === "mesarch.agent.launch" ? attributes["mesos.task.id"] : [])));
    const roots = spans.filter(({ parentSpanId }) => !byId.has(parentSpanId));
    assert.deepEqual(new Set(roots.map(({ parentSpanId }) => parentSpanId)), new Set([CALLER_SPAN]));
    assert.equal(withOutcome("succeeded").length, 1);
    assert.equal(withOutcome("ready").filter(({ attributes }) => started.has(attributes["mesos.task.id"])).length, instances);
    return spans;
  });
}

test.before(async () => {
  collector = await Collector.start();
  env = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("http"), OTEL_METRICS_EXPORTER: "none", OTEL_BSP_SCHEDULE_DELAY: "500" };
  cluster = await ProcessCluster.start({ masters: 2, agents: 1, etcd: { members: 1 }, env });
  // It dies before its first export.
  firstInstance = startFramework({ OTEL_BSP_SCHEDULE_DELAY: "3600000" });
  await firstInstance.logged("this instance is active");
});

test.after.always(async () => {
  await cluster?.[Symbol.asyncDispose]();
  await collector?.[Symbol.asyncDispose]();
});

test.serial("an apply is one trace below its caller, although the leader and the framework are killed during it", async (t) => {
  const [file, gate] = ["shop.json", "gate"].map((name) => join(cluster.directory, name));
  const small = { cmd: "exec sleep 3600", cpus: 0.1, mem: 32, minReadySeconds: 0 };
  const healthChecks = [{ protocol: "COMMAND", command: { value: `test -e ${gate}` }, intervalSeconds: 0.5 }];
  const apps = [
    { ...small, id: "cache" },
    { ...small, id: "db", dependencies: ["cache"], healthChecks },
    { ...small, id: "web", dependencies: ["db"], instances: 2 },
  ];
  writeFileSync(file, JSON.stringify({ id: "shop", apps }));
  const traceId = await traced("apply", file, "--detach");
  await eventually("the database runs", async () => (await cluster.operator.status()).tasks["TASK_RUNNING"] === 2);
  await cluster.kill(await cluster.leader(), firstInstance);
  await startFramework().logged("this instance is active");
  const openedAt = Date.now();
  writeFileSync(gate, "");

  const spans = await completeTrace(traceId, 4);
  const db = spans.find(({ attributes }) => attributes["mesarch.service.id"] === "/shop/db");
  t.true(db.startTimeUnixNano / 1e6 < openedAt && openedAt <= db.endTimeUnixNano / 1e6, "its span lasts until its check passes");
  t.like(
    spans.find(({ parentSpanId }) => parentSpanId === db.spanId),
    { name: "mesarch.call ACCEPT", traceState: "ci=7" },
  );
});

test.serial("scale, restart and rollback each have their own trace, which includes the kills of old instances", async (t) => {
  await completeTrace(await traced("scale", "/shop/web", "3"), 1);
  for (const command of ["restart", "rollback"]) {
    const traceId = await traced(command, "/shop/cache");
    await completeTrace(traceId, 1);
    t.true(await eventually("the kill", () => collector.spans.some((span) => span.traceId === traceId && span.name === "mesarch.agent.kill")));
  }
});
