import test from "ava";

import { readConfiguration, type Environment, type TelemetryConfiguration } from "../../src/telemetry/configuration.ts";
import { acceptTraceparent, parseTraceparent } from "../../src/telemetry/traces/traceparent.ts";

type Expected = Partial<Pick<TelemetryConfiguration, "traces" | "metrics" | "logs">>;

const endpoint = { OTEL_EXPORTER_OTLP_ENDPOINT: "http://c:4318" };

const exports: [title: string, env: Environment, expected: Expected, warnings?: RegExp[]][] = [
  ["off by default", {}, { traces: [], metrics: [] }],
  ["an endpoint turns both on", endpoint, { traces: ["http/protobuf"], metrics: ["http/protobuf"] }],
  ["an empty endpoint is unset", { OTEL_EXPORTER_OTLP_ENDPOINT: "" }, { traces: [], metrics: [] }],
  [
    "an endpoint of one signal turns on that one",
    { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "http://c/v1/traces" },
    { traces: ["http/protobuf"], metrics: [] },
  ],
  ["an exporter alone uses the default endpoint", { OTEL_TRACES_EXPORTER: "otlp" }, { traces: ["http/protobuf"] }],
  ["none wins over an endpoint", { ...endpoint, OTEL_METRICS_EXPORTER: "none" }, { metrics: [] }],
  ["disabled wins over all", { ...endpoint, OTEL_SDK_DISABLED: "TRUE" }, { traces: [], metrics: [] }],
  [
    "a signal's protocol wins",
    { ...endpoint, OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf", OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "grpc" },
    { traces: ["grpc"], metrics: ["http/protobuf"] },
  ],
  [
    "an exporter we lack exports nothing",
    { ...endpoint, OTEL_TRACES_EXPORTER: "zipkin" },
    { traces: [], metrics: ["http/protobuf"] },
    [/OTEL_TRACES_EXPORTER=zipkin/],
  ],
  [
    "both signals can be sent over gRPC",
    { ...endpoint, OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" },
    { traces: ["grpc"], metrics: ["grpc"] },
    [],
  ],
  [
    "a protocol we lack is not replaced by another",
    { ...endpoint, OTEL_EXPORTER_OTLP_PROTOCOL: "http/xml" },
    { traces: [], metrics: [] },
    [/traces are not exported.*http\/xml/, /metrics are not exported.*http\/xml/],
  ],
  [
    "a list sends to all of it that we have",
    { ...endpoint, OTEL_TRACES_EXPORTER: "otlp, console", OTEL_METRICS_EXPORTER: "prometheus,otlp,graphite" },
    { traces: ["http/protobuf", "console"], metrics: ["prometheus", "http/protobuf"] },
    [/OTEL_METRICS_EXPORTER=graphite is not supported.*only prometheus and otlp is used/],
  ],
  ["logs are sent when they are asked for by themselves", { ...endpoint, OTEL_LOGS_EXPORTER: "otlp", OTEL_EXPORTER_OTLP_PROTOCOL: "http/json" }, { logs: ["http/json"] }],
  ["an endpoint for all signals is not for logs", endpoint, { logs: [] }],
  ["an endpoint for logs is", { OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: "http://c/v1/logs" }, { traces: [], logs: ["http/protobuf"] }],
  ["an address is no URL", { OTEL_EXPORTER_OTLP_ENDPOINT: "c:4318" }, { traces: ["http/protobuf"] }, [/^OTEL_EXPORTER_OTLP_ENDPOINT=c:4318 does not begin with http/]],
  [
    "what is secret in an address is not repeated",
    { OTEL_EXPORTER_OTLP_ENDPOINT: "me:secret@c:4318/?key=secret" },
    { traces: ["http/protobuf"] },
    [/^OTEL_EXPORTER_OTLP_ENDPOINT=c:4318\/ does not begin with http/],
  ],
  ["an address is enough for gRPC", { OTEL_EXPORTER_OTLP_ENDPOINT: "c:4317", OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" }, { traces: ["grpc"] }],
  [
    "what is not obeyed is said, without values that may be secret",
    {
      OTEL_PROPAGATORS: "b3",
      OTEL_METRICS_EXEMPLAR_FILTER: "always_on",
      OTEL_EXPORTER_OTLP_HEADERS: "a=b,justakey",
      OTEL_PYTHON_LOG_CORRELATION: "true",
      OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY: "/etc/key.pem",
      OTEL_SPAN_LINK_COUNT_LIMIT: "-1",
    },
    { traces: [] },
    [/^OTEL_SPAN_LINK_COUNT_LIMIT=-1 /, /^a part of OTEL_EXPORTER_OTLP_HEADERS is ignored.*part 2/, /^OTEL_PROPAGATORS=b3 /, /^OTEL_METRICS_EXEMPLAR_FILTER /],
  ],
];

for (const [title, env, expected, warnings = []] of exports) {
  test(title, (t) => {
    const configuration = readConfiguration(env);
    t.like(configuration, expected);
    t.is(configuration.warnings.length, warnings.length);
    for (const [i, pattern] of warnings.entries()) t.regex(configuration.warnings[i]!, pattern);
  });
}

test("a number that no port or timer of Node takes is not used", (t) => {
  const { prometheus, metricInterval, warnings } = readConfiguration({ OTEL_EXPORTER_PROMETHEUS_PORT: "70000", OTEL_METRIC_EXPORT_INTERVAL: "9999999999" });
  t.is(prometheus.port, 9464);
  t.is(metricInterval.exportIntervalMillis, 60_000);
  t.is(warnings.length, 2);
});

const samplers: [env: Environment, root: string, parentBased: boolean, ratio: number, warnings: number][] = [
  [{}, "always_on", true, 1, 0],
  [{ OTEL_TRACES_SAMPLER: "always_on" }, "always_on", false, 1, 0],
  [{ OTEL_TRACES_SAMPLER: "always_off" }, "always_off", false, 1, 0],
  [{ OTEL_TRACES_SAMPLER: "parentbased_always_off" }, "always_off", true, 1, 0],
  [{ OTEL_TRACES_SAMPLER: "traceidratio", OTEL_TRACES_SAMPLER_ARG: "0.25" }, "traceidratio", false, 0.25, 0],
  [{ OTEL_TRACES_SAMPLER: "parentbased_traceidratio", OTEL_TRACES_SAMPLER_ARG: "2" }, "traceidratio", true, 1, 1],
  [{ OTEL_TRACES_SAMPLER: "jaeger_remote" }, "always_on", true, 1, 1],
];

for (const [env, root, parentBased, ratio, warnings] of samplers) {
  test(`sampler of ${JSON.stringify(env)}`, (t) => {
    const configuration = readConfiguration(env);
    t.deepEqual(configuration.sampler, { root: root as never, parentBased, ratio });
    t.is(configuration.warnings.length, warnings);
  });
}

test("queues keep the standard bounds unless told otherwise, and consistent ones", (t) => {
  t.deepEqual(readConfiguration({}).spanBatch, {
    scheduledDelayMillis: 5000, exportTimeoutMillis: 30_000, maxQueueSize: 2048, maxExportBatchSize: 512,
  });
  t.like(readConfiguration({ OTEL_BSP_MAX_QUEUE_SIZE: "100" }).spanBatch, { maxQueueSize: 100, maxExportBatchSize: 100 });
  t.deepEqual(readConfiguration({ OTEL_METRIC_EXPORT_INTERVAL: "1000" }).metricInterval, {
    exportIntervalMillis: 1000, exportTimeoutMillis: 1000,
  });
  const wrong = readConfiguration({ OTEL_BSP_SCHEDULE_DELAY: "-1" });
  t.is(wrong.spanBatch.scheduledDelayMillis, 5000);
  t.is(wrong.warnings.length, 1);
});

test("limits are those of the signal, else those of all", (t) => {
  const env = { OTEL_ATTRIBUTE_COUNT_LIMIT: "5", OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT: "0", OTEL_SPAN_EVENT_COUNT_LIMIT: "7" };
  t.deepEqual(readConfiguration(env).spanLimits, { attributeCountLimit: 0, eventCountLimit: 7 });
  t.deepEqual(readConfiguration(env).logLimits, { attributeCountLimit: 5 });
});

test("only a well-formed traceparent is accepted", (t) => {
  const good = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  t.deepEqual(parseTraceparent(good), {
    traceId: "0af7651916cd43dd8448eb211c80319c", spanId: "b7ad6b7169203331", sampled: true,
  });
  t.is(acceptTraceparent(good), good);
  t.false(parseTraceparent(good.replace(/01$/, "00"))!.sampled);
  for (const bad of [undefined, "", `${good}-x`, good.toUpperCase(), good.replace(/[1-9a-f]/g, "0"), `${good}\n`]) {
    t.is(acceptTraceparent(bad), undefined);
  }
  const later = good.replace(/^00/, "cc");
  for (const more of ["", "-", "-what the future holds"]) t.is(acceptTraceparent(`${later}${more}`), good);
  for (const bad of [`${later}x`, good.replace(/^00/, "ff"), good.replace(/^00/, "0x")]) t.is(acceptTraceparent(bad), undefined);
});
