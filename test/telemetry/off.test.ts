import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

import test from "ava";

import { LogRecorder } from "../../src/telemetry/recorder.ts";
import { telemetryOff } from "../../src/telemetry/off.ts";

const foreign = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

/** Starts telemetry in a fresh process and returns the packages under @opentelemetry that it loaded. */
async function packagesLoaded(variables: Record<string, string>): Promise<string[]> {
  const program = `
    import { registerHooks } from "node:module";
    const loaded = new Set();
    registerHooks({ resolve(specifier, context, next) {
      const result = next(specifier, context);
      const name = /@opentelemetry[/]([^/]+)/.exec(result.url)?.[1];
      if (name) loaded.add(name);
      return result;
    } });
    const { startTelemetry } = await import(${JSON.stringify(new URL("../../src/telemetry/start.ts", import.meta.url))});
    const { createLogger } = await import(${JSON.stringify(new URL("../../src/telemetry/logs/logger.ts", import.meta.url))});
    const log = createLogger({ service: "s", role: "r", name: "n" });
    const telemetry = await startTelemetry({ role: "agent", version: "1", name: "n", log });
    await telemetry.span("mesarch.accept", {}, async () => telemetry.instruments.taskUpdates.add(1, { state: "TASK_RUNNING" }));
    if (!(await telemetry.metricsPage()).includes('mesarch_task_updates_total{state="TASK_RUNNING"} 1\\n')) throw new Error("not counted");
    await telemetry[Symbol.asyncDispose]();
    process.stdout.write(JSON.stringify([...loaded].sort()), () => process.exit(0));
  `;
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("OTEL_"));
  const env = { ...Object.fromEntries(inherited), ...variables };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { env });
  return JSON.parse(stdout) as string[];
}

test("without exporters nothing of OpenTelemetry is loaded", async (t) => {
  t.deepEqual(await packagesLoaded({}), []);
  const disabled = { OTEL_SDK_DISABLED: "true", OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:1" };
  t.deepEqual(await packagesLoaded(disabled), []);
});

test("only the exporter in use is loaded", async (t) => {
  const loaded = await packagesLoaded({ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://127.0.0.1:1" });
  t.true(loaded.includes("exporter-trace-otlp-proto"));
  t.false(loaded.some((name) => name.includes("grpc") || name === "exporter-metrics-otlp-proto"));
});

test("a configuration file counts instead of variables, and exports nothing where it cannot be used", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-otel-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const OTEL_CONFIG_FILE = join(directory, "otel.yaml");
  const variables = { OTEL_CONFIG_FILE, OTEL_EXPORTER_OTLP_ENDPOINT: "http://127.0.0.1:1", ENDPOINT: "http://127.0.0.1:2" };
  t.false((await packagesLoaded(variables)).some((name) => name.startsWith("exporter-")));
  const exporter = "{ otlp_http: { endpoint: '${ENDPOINT}/v1/traces', encoding: json } }";
  await writeFile(OTEL_CONFIG_FILE, `file_format: "1.0"\ntracer_provider: { processors: [{ batch: { exporter: ${exporter} } }] }\n`);
  t.deepEqual((await packagesLoaded(variables)).filter((name) => name.startsWith("exporter-")), ["exporter-trace-otlp-http"]);
});

test("telemetry that is off passes traces on and runs what it is given", async (t) => {
  const telemetry = telemetryOff(new LogRecorder());
  t.false(telemetry.enabled);
  t.is(telemetry.startSpan("mesarch.accept", { parent: foreign, links: ["x"] }).traceparent, foreign);
  t.is(telemetry.startSpan("mesarch.accept").traceparent, undefined);
  t.is(await telemetry.span("mesarch.accept", { parent: foreign }, async (span) => span.traceparent), foreign);
  await t.throwsAsync(telemetry.span("mesarch.accept", {}, () => Promise.reject(new Error("x"))), { message: "x" });
  telemetry.instruments.commitDuration.record(1, { outcome: "committed" });
  telemetry.instruments.agents.observe(() => t.fail())();
  const other = new LogRecorder();
  t.is(telemetry.withLog(other).log, other);
  await telemetry[Symbol.asyncDispose]();
});
