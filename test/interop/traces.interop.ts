/** What OpenTelemetry's collector and Jaeger get of launches, the leader dying among them. */
import { randomBytes } from "node:crypto";
import test from "ava";
import { formatTraceparent } from "../../src/telemetry/traces/traceparent.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { newIds } from "../e2e/traffic.ts";
import { eventually } from "../support/eventually.ts";
import { gaps } from "../telemetry/gaps.ts";
import { isEquipped, Jaeger, OtelCollector } from "./host.ts";
import { startCollector, startJaeger } from "./otel-collector.ts";

class Host {
  static readonly isReady = isEquipped("Jaeger behind OpenTelemetry's collector", {
    "run scripts/install/collector-from-source.sh .tools/otelcol": OtelCollector.isBuilt,
    "run scripts/install/jaeger-from-source.sh .tools/jaeger": Jaeger.isBuilt,
  });
}

interface Sent {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly attributes?: readonly { readonly key: string; readonly value: { readonly stringValue?: string } }[];
}

interface Edge {
  readonly parent: string;
  readonly child: string;
}

interface JaegerTrace {
  readonly spans: readonly { readonly operationName: string; readonly warnings?: readonly string[] | null }[];
}

const ROUNDS = 4;
const LAUNCHES = 25;
/** Of the framework, which sends no spans here. */
const FRAMEWORKS_SPAN = "b7ad6b7169203331";

/** All spans of a file of the collector: a message of OTLP in each line. */
function spansIn(file: string): Sent[] {
  return file
    .split("\n")
    .filter((line) => line !== "")
    .flatMap((line) => (JSON.parse(line) as { resourceSpans: { scopeSpans: { spans: Sent[] }[] }[] }).resourceSpans)
    .flatMap(({ scopeSpans }) => scopeSpans.flatMap(({ spans }) => spans));
}

test.serial.runIf(Host.isReady)("each of 100 launches is one whole trace, whose leader dies or not, and Jaeger shows who calls whom", async (t) => {
  const jaeger = await startJaeger(t);
  const collector = await startCollector(t, { passOn: jaeger.endpoint });
  const env = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoints["http/protobuf"], OTEL_METRICS_EXPORTER: "none" };
  const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, env });
  await using scheduler = await cluster.scheduler();
  /** Task to trace. */
  const launched = new Map<string, string>();
  for (let round = 0; round < ROUNDS; round += 1) {
    const ids = newIds("traced", LAUNCHES);
    for (const id of ids) {
      cluster.witnesses.end(id);
      launched.set(id, randomBytes(16).toString("hex"));
    }
    const traceparent = (id: string): string => formatTraceparent({ traceId: launched.get(id)!, spanId: FRAMEWORKS_SPAN, sampled: true });
    await Promise.all(ids.map((id) => scheduler.launch([cluster.witnesses.task(id)], { traceparent: traceparent(id) })));
    // Every other time, with all that it has not sent yet.
    if (round % 2 === 1) {
      const { epoch } = cluster.operator.leader!;
      const leader = await cluster.leader();
      await cluster.kill(leader);
      await cluster.operator.nextLeader(epoch);
      leader.start();
      await cluster.whole();
    }
    await scheduler.untilAll(ids, "TASK_FINISHED");
  }
  t.is(launched.size, 100);

  const flaws = (): string[] => {
    const traces = Map.groupBy(spansIn(collector.read("traces")), ({ traceId }) => traceId);
    return [...launched].flatMap(([id, traceId]) => {
      const spans = traces.get(traceId) ?? [];
      const lives = spans.filter(
        ({ name, attributes = [] }) => name === "mesarch.task.run" && attributes.some(({ value }) => value.stringValue === id),
      );
      return [...gaps(spans, FRAMEWORKS_SPAN), ...(lives.length === 0 ? ["no end"] : [])].map((flaw) => `${id}: ${flaw}`);
    });
  };
  await eventually("whole traces", () => flaws().length === 0, 40_000).catch(() => {});
  t.deepEqual(flaws(), []);

  await eventually("both ways in the graph of services", async () => {
    const edges = await jaeger.ask<readonly Edge[]>(`dependencies?endTs=${Date.now() + 60_000}&lookback=3600000`);
    const has = (from: string, to: string): boolean => edges.some(({ parent, child }) => parent === from && child === to);
    return has("mesarch-master", "mesarch-agent") && has("mesarch-agent", "mesarch-master");
  });
  // Of the framework's span it misses nothing but that.
  const [trace] = await jaeger.ask<readonly JaegerTrace[]>(`traces/${[...launched.values()][0]}`);
  const warnings = trace!.spans.flatMap((span) => (span.warnings ?? []).map((warning) => `${span.operationName}: ${warning}`));
  // A task is started after its launch was taken, which Jaeger could take for clocks that differ.
  t.deepEqual(
    warnings.filter((warning) => !warning.includes(FRAMEWORKS_SPAN) && !warning.includes("clock skew")),
    [],
  );
});
