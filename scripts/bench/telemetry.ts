/** Measures what the masters spend on sending every trace and metric to a collector. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import type { Benchmark, BenchmarkContext, Findings } from "./kit/benchmark.ts";
import { Child } from "./kit/child.ts";
import { conditionsOf, costs, LAUNCH_ONLY, measureRate, rateConditions, WHOLE_LIFE } from "./kit/launch-rate.ts";
import { sideBySide } from "./kit/side-by-side.ts";
import type { Received } from "./processes/sink-process.ts";

/** Compares the launch rate with telemetry off and on. */
export const telemetry: Benchmark = (context) =>
  withCollector(context, async (env) => {
    const { report, lines } = await sideBySide({ name: "telemetry", key: "telemetry", rounds: context.rounds }, (side) =>
      measureRate(context, { ...LAUNCH_ONLY, name: `telemetry ${side}` }, side === "on" ? env : {}),
    );
    return { report, lines, conditions: [`telemetry: ${rateConditions}; off, on, on, off in each round`] };
  });

/** Runs the load of `lives` with telemetry on. The figure relative to etcd depends less on the machine's speed during the run. */
export const livesTraced: Benchmark = (context) =>
  withCollector(context, async (env) => {
    const { perSecond, cost } = await measureRate(context, WHOLE_LIFE, env);
    const masters = cost["leader"]! + cost["standbys"]!;
    return {
      report: { traced_lives_per_s: perSecond, traced_life_cost_us: cost },
      figures: {
        "tasks a second": perSecond,
        "masters, µs a task": masters,
        "masters, % of etcd's processor time": Math.round((masters / cost["etcd"]!) * 100),
      },
      lines: [{ name: "lives-traced: processor time for one task, µs", value: costs({ cost }) }],
      conditions: [`lives-traced: ${conditionsOf(WHOLE_LIFE)}`],
    };
  });

/** Starts a collector, and calls `measure` with the variables that make a daemon export to it. */
export async function withCollector(context: BenchmarkContext, measure: (env: Record<string, string>) => Promise<Findings>): Promise<Findings> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-sink-"));
  try {
    const [port] = await freePorts(1);
    await using sink = await Child.start<Received>({
      module: join(context.build, "scripts/bench/processes/sink-process.js"),
      args: [String(port)],
      logFile: join(directory, "sink.log"),
    });
    let received: Received = { requests: 0, bytes: 0 };
    sink.onMessage((message) => (received = message));
    const env = { OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`, OTEL_METRIC_EXPORT_INTERVAL: "5000" };
    const found = await measure(env);
    if (received.requests === 0) throw new Error("the collector received nothing: telemetry was not on");
    const taken = { name: "  received by the collector", value: `${(received.bytes / 2 ** 20).toFixed(1)} MiB in ${received.requests} requests` };
    return { ...found, lines: [...found.lines, taken] };
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
