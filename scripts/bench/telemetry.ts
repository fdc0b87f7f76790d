/** What telemetry costs a leader that launches all it can: off, and with every trace and metric sent to a collector. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { Child } from "./kit/child.ts";
import { LAUNCH_ONLY, measureRate, rateConditions } from "./kit/launch-rate.ts";
import { sideBySide } from "./kit/side-by-side.ts";
import type { Received } from "./processes/sink-process.ts";

export const telemetry: Benchmark = async (context) => {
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
    const { report, lines } = await sideBySide({ name: "telemetry", key: "telemetry", rounds: context.rounds }, (side) =>
      measureRate(context, { ...LAUNCH_ONLY, name: `telemetry ${side}` }, side === "on" ? env : {}),
    );
    if (received.requests === 0) throw new Error("the collector received nothing: telemetry was not on");
    const taken = { name: "  received by the collector", value: `${(received.bytes / 2 ** 20).toFixed(1)} MiB in ${received.requests} requests` };
    return { report, lines: [...lines, taken], conditions: [`telemetry: ${rateConditions}; off, on, on, off in each round`] };
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
};
