/** The traces that the OpenTelemetry collector and Jaeger receive for launches, including across the death of the leader. */
import { randomBytes } from "node:crypto";
import test from "ava";
import { formatTraceparent } from "../../src/telemetry/traces/traceparent.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { newIds } from "../e2e/traffic.ts";
import { eventually } from "../support/time/eventually.ts";
import { gaps } from "../telemetry/gaps.ts";
import { missingPrerequisites, Jaeger, OtelCollector } from "./host.ts";
import { startCollector, startJaeger } from "./otel-collector.ts";

class Host {
  static readonly missing = missingPrerequisites("Jaeger behind OpenTelemetry's collector", {
    "run scripts/install/collector-from-source.sh .tools/otelcol": OtelCollector.isBuilt,
    "run scripts/install/jaeger-from-source.sh .tools/jaeger": Jaeger.isBuilt,
  });
}

interface ExportedSpan {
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
/** The span id of the framework, which exports no spans in this test. */
const FRAMEWORKS_SPAN = "b7ad6b7169203331";

/** Parses the collector's output file, which has one OTLP message per line. */
function spansIn(file: string): ExportedSpan[] {
  return file
    .split("\n")
    .filter((line) => line !== "")
    .flatMap((line) => (JSON.parse(line) as { resourceSpans: { scopeSpans: { spans: ExportedSpan[] }[] }[] }).resourceSpans)
    .flatMap(({ scopeSpans }) => scopeSpans.flatMap(({ spans }) => spans));
}

test.serial.skipIf(Host.missing)(
  "each of 100 launches is one complete trace despite leader crashes, and Jaeger shows the service graph",
  async (t) => {
    const jaeger = await startJaeger(t);
    const collector = await startCollector(t, { passOn: jaeger.endpoint });
    const env = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoints["http/protobuf"], OTEL_METRICS_EXPORTER: "none" };
    const cluster = await ownCluster(t, { masters: 2, agents: 1, etcd: { members: 1 }, env });
    await using scheduler = await cluster.scheduler();
    /** Maps task ids to trace ids. */
    const launched = new Map<string, string>();
    for (let round = 0; round < ROUNDS; round += 1) {
      const ids = newIds("traced", LAUNCHES);
      for (const id of ids) {
        cluster.witnesses.end(id);
        launched.set(id, randomBytes(16).toString("hex"));
      }
      const traceparent = (id: string): string => formatTraceparent({ traceId: launched.get(id)!, spanId: FRAMEWORKS_SPAN, sampled: true });
      await Promise.all(ids.map((id) => scheduler.launch([cluster.witnesses.task(id)], { traceparent: traceparent(id) })));
      // In every other round, the leader dies and loses the spans that it has not exported yet.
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
    await eventually("complete traces", () => flaws().length === 0, 40_000).catch(() => {});
    t.deepEqual(flaws(), []);

    await eventually("edges in both directions in the service graph", async () => {
      const edges = await jaeger.ask<readonly Edge[]>(`dependencies?endTs=${Date.now() + 60_000}&lookback=3600000`);
      const has = (from: string, to: string): boolean => edges.some(({ parent, child }) => parent === from && child === to);
      return has("mesarch-master", "mesarch-agent") && has("mesarch-agent", "mesarch-master");
    });
    // The only span that Jaeger may report as missing is the framework's.
    const [trace] = await jaeger.ask<readonly JaegerTrace[]>(`traces/${[...launched.values()][0]}`);
    const warnings = trace!.spans.flatMap((span) => (span.warnings ?? []).map((warning) => `${span.operationName}: ${warning}`));
    // A task starts after its launch was accepted, which Jaeger may mistake for clock skew.
    t.deepEqual(
      warnings.filter((warning) => !warning.includes(FRAMEWORKS_SPAN) && !warning.includes("clock skew")),
      [],
    );
  },
);
