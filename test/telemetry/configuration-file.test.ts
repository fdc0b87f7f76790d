import { writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import test, { type ExecutionContext } from "ava";

import { readConfiguration } from "../../src/telemetry/configuration.ts";
import { readConfigurationFile, type TranslatedConfiguration } from "../../src/telemetry/configuration-file.ts";

async function read(t: ExecutionContext, text: string): Promise<TranslatedConfiguration> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-otel-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const file = join(directory, "otel.yaml");
  writeFileSync(file, text);
  return readConfigurationFile(file);
}

test("a configuration file is translated into the equivalent variables", async (t) => {
  const { variables, ignored } = await read(
    t,
    `file_format: "1.0"
log_level: warn2
attribute_limits: { attribute_count_limit: 64 }
resource:
  attributes: [{ name: service.name, value: "a, b" }, { name: rack, value: 7, type: int }]
  attributes_list: zone=z1,rack=ignored
propagator: { composite: [{ tracecontext: }, { baggage: }] }
tracer_provider:
  sampler: { parent_based: { root: { trace_id_ratio_based: { ratio: 0.25 } } } }
  limits: { event_count_limit: 5, link_attribute_count_limit: 6 }
  processors:
    - batch:
        schedule_delay: 1000
        exporter:
          otlp_grpc: { endpoint: "https://c:4317", headers: [{ name: api-key, value: "s=1" }], tls: { ca_file: /ca.pem }, timeout: 900 }
    - simple: { exporter: { console: } }
meter_provider:
  readers:
    - periodic: { interval: 5000, exporter: { otlp_http: { encoding: json, temporality_preference: low_memory } } }
    - pull: { exporter: { prometheus/development: { port: 9999 } } }
`,
  );
  t.deepEqual(variables, {
    OTEL_LOG_LEVEL: "warn",
    OTEL_ATTRIBUTE_COUNT_LIMIT: "64",
    OTEL_RESOURCE_ATTRIBUTES: "service.name=a%2C%20b,rack=7,zone=z1",
    OTEL_PROPAGATORS: "tracecontext,baggage",
    OTEL_TRACES_SAMPLER: "parentbased_traceidratio",
    OTEL_TRACES_SAMPLER_ARG: "0.25",
    OTEL_SPAN_EVENT_COUNT_LIMIT: "5",
    OTEL_LINK_ATTRIBUTE_COUNT_LIMIT: "6",
    OTEL_BSP_SCHEDULE_DELAY: "1000",
    OTEL_TRACES_EXPORTER: "otlp,console",
    OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "grpc",
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "https://c:4317",
    OTEL_EXPORTER_OTLP_TRACES_HEADERS: "api-key=s%3D1",
    OTEL_EXPORTER_OTLP_TRACES_TIMEOUT: "900",
    OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE: "/ca.pem",
    OTEL_METRIC_EXPORT_INTERVAL: "5000",
    OTEL_METRICS_EXPORTER: "otlp,prometheus",
    OTEL_EXPORTER_OTLP_METRICS_PROTOCOL: "http/json",
    OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: "lowmemory",
    OTEL_EXPORTER_PROMETHEUS_PORT: "9999",
    OTEL_LOGS_EXPORTER: "none",
  });
  t.deepEqual(ignored, []);
  const { traces, metrics, logs, warnings } = readConfiguration(variables);
  t.deepEqual([traces, metrics, logs, warnings], [["grpc", "console"], ["http/json", "prometheus"], [], []]);
});

test("unsupported settings are reported as ignored", async (t) => {
  const { ignored } = await read(
    t,
    `file_format: "1.0"
resource: { attributes: [{ name: hosts, value: [a, b], type: string_array }] }
distribution: { other: { a: 1 } }
tracer_provider:
  sampler: { parent_based: { root: { always_on: }, remote_parent_sampled: { always_off: } } }
  processors:
    - batch: { exporter: { otlp_http: { max_request_size: 5 } } }
    - batch: { exporter: { otlp_http: { endpoint: "http://other" } } }
meter_provider: { readers: [{ periodic: { exporter: { console: } } }], views: [{ selector: { instrument_name: x }, stream: { name: y } }] }
`,
  );
  t.deepEqual(ignored, [
    "resource.attributes hosts (a list)",
    "tracer_provider.processors[0].exporter.otlp_http.max_request_size",
    "tracer_provider.processors[1] (one collector for each signal)",
    "tracer_provider.sampler.parent_based.remote_parent_sampled",
    "meter_provider.views",
  ]);
});

test("the error for an invalid file names the location", async (t) => {
  await t.throwsAsync(read(t, 'file_format: "1.0"\ntracer_provider: { processors: [{ batch: {} }] }\n'), {
    message: /processors\/0\/batch.*exporter/,
  });
});
