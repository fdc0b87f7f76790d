/** Runs the OpenTelemetry collector and Jaeger as processes, for the duration of one test. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { eventually } from "../support/time/eventually.ts";
import { Jaeger, OtelCollector } from "./host.ts";

const quiet = { metrics: { level: "none" }, logs: { level: "error" } };

/** Runs the program until the test ends. The configuration is JSON, which is valid YAML. */
function run(t: ExecutionContext, program: string, configure: (directory: string) => object) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-interop-"));
  const file = join(directory, "configuration.json");
  writeFileSync(file, JSON.stringify(configure(directory)));
  // Jaeger traces itself, too, and would send that to its default port.
  const env = { ...process.env, OTEL_TRACES_SAMPLER: "always_off" };
  let child: ChildProcess;
  let exited: Promise<unknown>;
  const start = (): void => {
    child = spawn(program, [`--config=${file}`], { env, stdio: ["ignore", "ignore", "inherit"] });
    exited = new Promise((resolve) => child.once("exit", resolve));
  };
  const stop = (): Promise<unknown> => (child.kill(), exited);
  start();
  t.teardown(() => stop().then(() => rmSync(directory, { recursive: true })));
  return { directory, start, stop };
}

function receivers(grpc: number, http: number): object {
  return { otlp: { protocols: { grpc: { endpoint: `127.0.0.1:${grpc}` }, http: { endpoint: `127.0.0.1:${http}` } } } };
}

/** `passOn`: an OTLP/HTTP endpoint to which spans are also forwarded. `logStore`: one that gets the logs, and whose refusals reach their sender. */
export async function startCollector(t: ExecutionContext, { passOn, logStore }: { readonly passOn?: string; readonly logStore?: string } = {}) {
  const direct = { encoding: "json", compression: "none", sending_queue: { enabled: false }, retry_on_failure: { enabled: false } };
  const [grpc, http, page] = (await freePorts(3)) as [number, number, number];
  const pipeline = (...exporters: string[]): object => ({ receivers: ["otlp"], exporters });
  const { directory, start, stop } = run(t, OtelCollector.program, (root) => ({
    receivers: receivers(grpc, http),
    exporters: {
      prometheus: { endpoint: `127.0.0.1:${page}` },
      "file/traces": { path: join(root, "traces.json"), flush_interval: "100ms" },
      "file/logs": { path: join(root, "logs.json"), append: true, flush_interval: "100ms" },
      ...(passOn && { otlphttp: { endpoint: passOn } }),
      ...(logStore && { "otlphttp/logs": { endpoint: logStore, ...direct } }),
    },
    service: {
      // Each refusal by the store would be logged with a stack trace.
      telemetry: logStore ? { ...quiet, logs: { level: "fatal" } } : quiet,
      pipelines: {
        traces: pipeline("file/traces", ...(passOn ? ["otlphttp"] : [])),
        metrics: pipeline("prometheus"),
        logs: pipeline(logStore ? "otlphttp/logs" : "file/logs"),
      },
    },
  }));
  const metrics = async (): Promise<string> => (await fetch(`http://127.0.0.1:${page}/metrics`)).text();
  await eventually("the collector", async () => (await metrics()) !== undefined);
  return {
    endpoints: { grpc: `http://127.0.0.1:${grpc}`, "http/protobuf": `http://127.0.0.1:${http}` },
    start,
    stop,
    metrics,
    target: `127.0.0.1:${page}`,
    read: (name: "traces" | "logs") => readFileSync(join(directory, `${name}.json`), "utf8"),
  };
}

/** Uses in-memory storage. */
export async function startJaeger(t: ExecutionContext) {
  const [grpc, http, query, queryGrpc] = (await freePorts(4)) as [number, number, number, number];
  run(t, Jaeger.program, () => ({
    receivers: receivers(grpc, http),
    exporters: { jaeger_storage_exporter: { trace_storage: "here" } },
    extensions: {
      jaeger_storage: { backends: { here: { memory: { max_traces: 100_000 } } } },
      jaeger_query: { storage: { traces: "here" }, http: { endpoint: `127.0.0.1:${query}` }, grpc: { endpoint: `127.0.0.1:${queryGrpc}` } },
    },
    service: {
      telemetry: quiet,
      extensions: ["jaeger_storage", "jaeger_query"],
      pipelines: { traces: { receivers: ["otlp"], exporters: ["jaeger_storage_exporter"] } },
    },
  }));
  const ask = async <T>(path: string): Promise<T> => {
    const response = await fetch(`http://127.0.0.1:${query}/api/${path}`);
    return ((await response.json()) as { readonly data: T }).data;
  };
  await eventually("Jaeger", async () => (await ask<unknown>("services").catch(() => undefined)) !== undefined);
  return { endpoint: `http://127.0.0.1:${http}`, ask };
}
