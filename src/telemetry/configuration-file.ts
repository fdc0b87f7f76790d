/**
 * Translates the OpenTelemetry declarative configuration file (OTEL_CONFIG_FILE) into the equivalent environment variables, so that
 * this process, the exporters and tasks that inherit the settings all interpret it the same way. This module is loaded only if
 * a file is configured.
 */
import {
  type AttributeNameValueConfigModel,
  type BatchSpanProcessorConfigModel,
  type ConfigurationModel,
  type GrpcTlsConfigModel,
  mergeHeadersConfig,
  mergePropagatorCompositeConfig,
  mergeResourceAttributesConfig,
  type OtlpGrpcExporterConfigModel,
  type OtlpHttpMetricExporterConfigModel,
  parseConfigFile,
  type SamplerConfigModel,
  type SpanProcessorConfigModel,
} from "@opentelemetry/sdk-config";

import type { Environment } from "./configuration.ts";

type Signal = "TRACES" | "METRICS" | "LOGS";

/** The options of any exporter, keyed by the exporter's name. */
type Exporter = Readonly<Record<string, object | null | undefined>>;

/** OTLP connection options, for both HTTP and gRPC. */
type Connection = NonNullable<OtlpHttpMetricExporterConfigModel> & NonNullable<OtlpGrpcExporterConfigModel>;

interface Prometheus {
  readonly host?: string | null;
  readonly port?: number | null;
}

/** Maps severities to log levels, after any numeric suffix is removed. */
const logLevels: Readonly<Record<string, string>> = { trace: "verbose", fatal: "error" };

export interface TranslatedConfiguration {
  /** The variables that are equivalent to the file. */
  readonly variables: Environment;
  /** The paths of the settings in the file that are not supported. */
  readonly ignored: readonly string[];
}

/** Throws when the file cannot be read, or is not valid. */
export function readConfigurationFile(path: string): TranslatedConfiguration {
  const translation = new Translation();
  translation.all(parseConfigFile(path));
  return translation;
}

class Translation implements TranslatedConfiguration {
  readonly variables: Record<string, string> = {};
  readonly ignored: string[] = [];

  all(model: ConfigurationModel): void {
    const { disabled, log_level: level, attribute_limits: limits, propagator, resource, ...others } = model;
    const { tracer_provider: tracer, meter_provider: meter, logger_provider: logger, ...rest } = others;
    this.#set("SDK_DISABLED", disabled);
    this.#set(
      "LOG_LEVEL",
      level?.replace(/^([a-z]+)\d?$/, (_, name: string) => logLevels[name] ?? name),
    );
    this.#limits("attribute_limits", "", limits);
    const propagators = mergePropagatorCompositeConfig(propagator?.composite, propagator?.composite_list);
    this.#set("PROPAGATORS", propagators?.flatMap((each) => Object.keys(each)).join());
    this.#resource(resource);
    this.#tracer(tracer);
    this.#meter(meter);
    this.#logger(logger);
    // Settings for instrumentation libraries and other distributions do not apply here, and are not reported as ignored.
    this.#ignore("", { ...rest, "instrumentation/development": undefined, distribution: undefined });
  }

  #tracer(provider: ConfigurationModel["tracer_provider"]): void {
    const { processors = [], limits, sampler, id_generator: ids, ...others } = provider ?? {};
    const { event_attribute_count_limit: ofEvent, link_attribute_count_limit: ofLink, ...ofSpan } = limits ?? {};
    this.#processors("TRACES", "BSP", "tracer_provider.processors", processors);
    this.#limits("tracer_provider.limits", "SPAN_", ofSpan);
    this.#set("EVENT_ATTRIBUTE_COUNT_LIMIT", ofEvent);
    this.#set("LINK_ATTRIBUTE_COUNT_LIMIT", ofLink);
    if (sampler !== undefined) this.#sampler(sampler);
    this.#ignore("tracer_provider.id_generator", { ...ids, random: undefined });
    this.#ignore("tracer_provider", others);
  }

  #logger(provider: ConfigurationModel["logger_provider"]): void {
    const { processors = [], limits, ...others } = provider ?? {};
    this.#processors("LOGS", "BLRP", "logger_provider.processors", processors);
    this.#limits("logger_provider.limits", "LOGRECORD_", limits);
    this.#ignore("logger_provider", others);
  }

  #meter(provider: ConfigurationModel["meter_provider"]): void {
    const { readers = [], ...others } = provider ?? {};
    const path = "meter_provider.readers";
    const exporters = readers.map(({ periodic, pull }, index) => {
      const { interval, timeout, exporter = {}, ...rest } = periodic ?? { interval: undefined, timeout: undefined, ...pull };
      this.#set("METRIC_EXPORT_INTERVAL", interval);
      this.#set("METRIC_EXPORT_TIMEOUT", timeout);
      this.#ignore(`${path}[${index}]`, rest);
      return exporter as Exporter;
    });
    this.#exporters("METRICS", path, exporters);
    this.#ignore("meter_provider", others);
  }

  /** A `simple` processor would export each span separately, so it is treated as a batch processor. */
  #processors(signal: Signal, queue: string, path: string, processors: readonly SpanProcessorConfigModel[]): void {
    const exporters = processors.map(({ batch, simple, ...others }, index) => {
      const { exporter = {}, ...options }: Partial<BatchSpanProcessorConfigModel> = batch ?? simple ?? {};
      for (const [name, value] of Object.entries(options)) this.#set(`${queue}_${name.toUpperCase()}`, value);
      this.#ignore(`${path}[${index}]`, others);
      return exporter;
    });
    this.#exporters(signal, path, exporters);
  }

  /** A signal that the file does not configure is not exported. */
  #exporters(signal: Signal, path: string, exporters: readonly Exporter[]): void {
    const names = new Set<string>();
    for (const [index, exporter] of exporters.entries()) {
      const { otlp_http: http, otlp_grpc: grpc, console, "prometheus/development": prometheus, ...others } = exporter;
      const at = `${path}[${index}]`;
      if (http !== undefined || grpc !== undefined) {
        if (names.has("otlp")) this.ignored.push(`${at} (one collector for each signal)`);
        else this.#connection(signal, grpc === undefined ? "http" : "grpc", at, (http ?? grpc ?? {}) as Connection);
        names.add("otlp");
      }
      if (console !== undefined) names.add("console");
      if (prometheus !== undefined) {
        const { host, port }: Prometheus = prometheus ?? {};
        this.#set("EXPORTER_PROMETHEUS_HOST", host);
        this.#set("EXPORTER_PROMETHEUS_PORT", port);
        names.add("prometheus");
      }
      this.#ignore(`${at}.exporter`, others);
    }
    this.#set(`${signal}_EXPORTER`, [...names].join() || "none");
  }

  #connection(signal: Signal, protocol: "http" | "grpc", path: string, connection: Connection): void {
    const { endpoint, encoding, headers, headers_list: list, compression, timeout, tls, temporality_preference: temporality, ...others } = connection;
    const { ca_file: ca, key_file: key, cert_file: certificate, insecure }: NonNullable<GrpcTlsConfigModel> = tls ?? {};
    const options = {
      PROTOCOL: protocol === "grpc" ? protocol : encoding === "json" ? "http/json" : "http/protobuf",
      ENDPOINT: endpoint,
      HEADERS: pairsOf(Object.entries(mergeHeadersConfig(headers, list) ?? {})),
      COMPRESSION: compression,
      TIMEOUT: timeout,
      CERTIFICATE: ca,
      CLIENT_KEY: key,
      CLIENT_CERTIFICATE: certificate,
      INSECURE: insecure,
      TEMPORALITY_PREFERENCE: temporality?.replace("_", ""),
    };
    for (const [name, value] of Object.entries(options)) this.#set(`EXPORTER_OTLP_${signal}_${name}`, value);
    this.#ignore(`${path}.exporter.otlp_${protocol}`, others);
  }

  #sampler({ always_on: on, always_off: off, trace_id_ratio_based: ratio, parent_based: parent, ...others }: SamplerConfigModel, prefix = ""): void {
    const name = on !== undefined ? "always_on" : off !== undefined ? "always_off" : ratio !== undefined ? "traceidratio" : undefined;
    if (name !== undefined) this.#set("TRACES_SAMPLER", prefix + name);
    this.#set("TRACES_SAMPLER_ARG", ratio?.ratio);
    if (parent !== undefined && prefix === "") {
      const { root = { always_on: null }, ...rest } = parent ?? {};
      this.#sampler(root, "parentbased_");
      this.#ignore("tracer_provider.sampler.parent_based", rest);
    }
    this.#ignore("tracer_provider.sampler", others);
  }

  #resource(resource: ConfigurationModel["resource"]): void {
    const { attributes, attributes_list: list, schema_url: _, "detection/development": __, ...others } = resource ?? {};
    const all = mergeResourceAttributesConfig(attributes, list) ?? [];
    const isList = ({ value }: AttributeNameValueConfigModel): boolean => Array.isArray(value);
    this.#set("RESOURCE_ATTRIBUTES", pairsOf(all.filter((each) => !isList(each)).map(({ name, value }) => [name, String(value)])));
    this.ignored.push(...all.filter(isList).map(({ name }) => `resource.attributes ${name} (a list)`));
    this.#ignore("resource", others);
  }

  #limits(path: string, prefix: string, limits: object | undefined): void {
    const { attribute_value_depth_limit: depth, ...others } = (limits ?? {}) as Readonly<Record<string, number | null | undefined>>;
    for (const [name, value] of Object.entries(others)) this.#set(prefix + name.toUpperCase(), value);
    this.#ignore(path, { attribute_value_depth_limit: depth });
  }

  /** Null selects the default. */
  #set(name: string, value: string | number | boolean | null | undefined): void {
    if (value !== undefined && value !== null && value !== "") this.variables[`OTEL_${name}`] = String(value);
  }

  #ignore(path: string, others: object): void {
    const given = Object.entries(others).filter(([, value]) => value !== undefined && value !== null);
    this.ignored.push(...given.map(([name]) => (path === "" ? name : `${path}.${name}`)));
  }
}

/** Formats key-value pairs for an OTEL_* variable. */
function pairsOf(pairs: readonly (readonly [string, string])[]): string {
  return pairs.map((pair) => pair.map(encodeURIComponent).join("=")).join();
}
