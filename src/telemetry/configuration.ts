/**
 * Reads the standard variables of OpenTelemetry, as docs/reference/metrics.md lists them; those of an exporter's connection are
 * read by the exporter. Nothing is exported unless a variable asks for it. As the specification has it, what makes no
 * sense, or is not known here, is reported and ignored, never fatal.
 */
import { endpointWithoutSecrets } from "../util/base/redaction.ts";
import { checkHeaders, parseKeyValueList } from "./key-value-list.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export type Protocol = "grpc" | "http/protobuf" | "http/json";

/** Where a signal goes: to a collector by its protocol, to standard output, or to who scrapes. */
export type Exporter = Protocol | "console" | "prometheus";

export type SamplerName = "always_on" | "always_off" | "traceidratio";

export interface SamplerConfiguration {
  readonly root: SamplerName;
  /** Whether a parent's decision is followed; `root` decides for spans without one. */
  readonly parentBased: boolean;
  /** Share of traces kept by `traceidratio`, 0 to 1. */
  readonly ratio: number;
}

/** Queue of what has ended; milliseconds and counts. */
export interface BatchConfiguration {
  readonly scheduledDelayMillis: number;
  readonly exportTimeoutMillis: number;
  readonly maxQueueSize: number;
  readonly maxExportBatchSize: number;
}

export interface TelemetryConfiguration {
  /** How spans are exported. None: they are not recorded. */
  readonly traces: readonly Exporter[];
  readonly metrics: readonly Exporter[];
  readonly logs: readonly Exporter[];
  readonly sampler: SamplerConfiguration;
  readonly spanBatch: BatchConfiguration;
  readonly logBatch: BatchConfiguration;
  readonly spanLimits: Limits<keyof typeof spanLimits>;
  readonly logLimits: Limits<keyof typeof logLimits>;
  /** Milliseconds between exports of metrics, and for one export. */
  readonly metricInterval: { readonly exportIntervalMillis: number; readonly exportTimeoutMillis: number };
  /** Where the page for Prometheus is, if it is to have a port of its own. */
  readonly prometheus: { readonly host: string; readonly port: number };
  /** Why a signal that a variable asks for is not exported at all, by the signal's name in lower case. */
  readonly failures: ReadonlyMap<Lowercase<Signal>, string>;
  /** What was ignored and why, for the log. */
  readonly warnings: readonly string[];
}

type Limits<K extends string> = { readonly [N in K]?: number };

type Signal = "TRACES" | "METRICS" | "LOGS";

export const DEFAULT_PROTOCOL: Protocol = "http/protobuf";
const protocols: readonly Protocol[] = ["http/protobuf", "http/json", "grpc"];

const exporters: Readonly<Record<Signal, readonly string[]>> = {
  TRACES: ["otlp", "console", "none"],
  METRICS: ["otlp", "prometheus", "console", "none"],
  LOGS: ["otlp", "console", "none"],
};

/** Each with its variables; the first that is set counts. */
const spanLimits = {
  attributeValueLengthLimit: ["OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT", "OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT"],
  attributeCountLimit: ["OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT", "OTEL_ATTRIBUTE_COUNT_LIMIT"],
  eventCountLimit: ["OTEL_SPAN_EVENT_COUNT_LIMIT"],
  linkCountLimit: ["OTEL_SPAN_LINK_COUNT_LIMIT"],
  attributePerEventCountLimit: ["OTEL_EVENT_ATTRIBUTE_COUNT_LIMIT"],
  attributePerLinkCountLimit: ["OTEL_LINK_ATTRIBUTE_COUNT_LIMIT"],
} as const;

const logLimits = {
  attributeValueLengthLimit: ["OTEL_LOGRECORD_ATTRIBUTE_VALUE_LENGTH_LIMIT", "OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT"],
  attributeCountLimit: ["OTEL_LOGRECORD_ATTRIBUTE_COUNT_LIMIT", "OTEL_ATTRIBUTE_COUNT_LIMIT"],
} as const;

/** Most are milliseconds, and Node fires a longer timer at once. */
const MOST = 2 ** 31 - 1;
/** Stands for a timeout of 0. gRPC rounds a deadline up, so it must stay well below the longest timer. */
export const NO_LIMIT_MS = 1_000_000_000;
const LAST_PORT = 65_535;

/** An empty variable counts as unset, as the specification says. */
export function readConfiguration(env: Environment): TelemetryConfiguration {
  const reader = new Reader(env);
  const exportInterval = reader.number("OTEL_METRIC_EXPORT_INTERVAL", 60_000);
  const configuration = {
    traces: reader.exporters("TRACES"),
    metrics: reader.exporters("METRICS"),
    logs: reader.exporters("LOGS"),
    sampler: reader.sampler(),
    spanBatch: reader.batch("OTEL_BSP", 5_000),
    logBatch: reader.batch("OTEL_BLRP", 1_000),
    spanLimits: reader.limits(spanLimits),
    logLimits: reader.limits(logLimits),
    metricInterval: {
      exportIntervalMillis: exportInterval,
      // The SDK refuses a timeout longer than the interval.
      exportTimeoutMillis: Math.min(reader.timeout("OTEL_METRIC_EXPORT_TIMEOUT"), exportInterval),
    },
    prometheus: {
      host: reader.text("OTEL_EXPORTER_PROMETHEUS_HOST") ?? "localhost",
      port: reader.number("OTEL_EXPORTER_PROMETHEUS_PORT", 9464, LAST_PORT),
    },
  };
  reader.checkPairs();
  reader.checkOthers();
  // One variable may be at fault for several signals.
  return { ...configuration, failures: reader.failures, warnings: [...new Set(reader.warnings)] };
}

/** Every variable of a connection to a collector, also as `OTEL_EXPORTER_OTLP_TRACES_…` and so on; the exporters read most of them. */
const CONNECTION = ["ENDPOINT", "PROTOCOL", "HEADERS", "TIMEOUT", "COMPRESSION", "CERTIFICATE", "CLIENT_KEY", "CLIENT_CERTIFICATE", "INSECURE"];

const KNOWN = new RegExp(
  `^OTEL_(EXPORTER_OTLP_((TRACES|METRICS|LOGS)_)?(${CONNECTION.join("|")})|EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE` +
    "|CONFIG_FILE|SDK_DISABLED|LOG_LEVEL|SERVICE_NAME|RESOURCE_ATTRIBUTES)$",
);

/** Returns a setting of the connection for one signal, such as its `ENDPOINT`. */
export function connectionVariable(env: Environment, signal: string, name: string): string | undefined {
  return env[`OTEL_EXPORTER_OTLP_${signal.toUpperCase()}_${name}`] || env[`OTEL_EXPORTER_OTLP_${name}`] || undefined;
}

const STANDARD_PATH = /^(?:\/v1\/(?:traces|metrics|logs))?\/?$/;

/** For messages: it has no secrets. */
export function endpointOf(env: Environment, signal: string): string {
  return shownEndpoint(connectionVariable(env, signal, "ENDPOINT") ?? "localhost");
}

/** Some collectors take a token in the path. */
function shownEndpoint(given: string): string {
  const endpoint = endpointWithoutSecrets(given);
  const [, origin = "", path = ""] = /^((?:[a-z][a-z\d+.-]*:\/\/)?[^/#]*)(.*)/is.exec(endpoint)!;
  return STANDARD_PATH.test(path) ? endpoint : `${origin}/…`;
}

/** A gRPC endpoint without a scheme uses TLS. */
export function mayUseTls(env: Environment): boolean {
  const endpoints = ["", "TRACES_", "METRICS_", "LOGS_"].map((signal) => env[`OTEL_EXPORTER_OTLP_${signal}ENDPOINT`]?.trim() ?? "");
  return endpoints.some((endpoint) => endpoint !== "" && !/^http:\/\//i.test(endpoint));
}

/** Whether it is for programs in other languages, which may share the environment. */
export function isForeign(variable: string): boolean {
  return /^OTEL_(CPP|DOTNET|GO|JAVA|JAVAAGENT|NODE|PHP|PYTHON|RUBY|INSTRUMENTATION)_/.test(variable);
}

class Reader {
  readonly warnings: string[] = [];
  readonly failures = new Map<Lowercase<Signal>, string>();
  readonly #env: Environment;
  readonly #asked = new Set<string>();

  constructor(env: Environment) {
    this.#env = env;
  }

  text(name: string): string | undefined {
    this.#asked.add(name);
    return this.#env[name]?.trim() || undefined;
  }

  number(name: string, fallback: number, most = MOST): number {
    return this.#number(name, 1, most) ?? fallback;
  }

  /** The specification lets 0 mean no limit. */
  timeout(name: string): number {
    return (this.#number(name, 0) ?? 30_000) || NO_LIMIT_MS;
  }

  /** The values of enumerations are read without regard to case. */
  #choice(name: string): string | undefined {
    return this.text(name)?.toLowerCase();
  }

  #fail(signal: Signal, cause: string): void {
    this.failures.set(signal.toLowerCase() as Lowercase<Signal>, cause);
  }

  #number(name: string, least: 0 | 1, most = MOST): number | undefined {
    const text = this.text(name);
    if (text === undefined) return undefined;
    const value = Number(text);
    if (Number.isInteger(value) && value >= least && value <= most) return value;
    this.warnings.push(`${name}=${text} is not a ${least === 1 ? "positive " : ""}whole number up to ${most}: the default is used`);
    return undefined;
  }

  exporters(signal: Signal): Exporter[] {
    const endpoint = `OTEL_EXPORTER_OTLP_${signal}_ENDPOINT`;
    // What is logged was never sent to an endpoint for all signals: whoever set one may not expect it there.
    const isWanted = this.text(endpoint) ?? (signal === "LOGS" ? undefined : this.text("OTEL_EXPORTER_OTLP_ENDPOINT"));
    const variable = `OTEL_${signal}_EXPORTER`;
    const names = (this.#choice(variable) ?? (isWanted === undefined ? "none" : "otlp")).split(",").map((name) => name.trim());
    if (this.#env["OTEL_SDK_DISABLED"]?.trim().toLowerCase() === "true" || names.includes("none")) return [];
    const known = [...new Set(names)].filter((name) => exporters[signal].includes(name));
    const unknown = names.filter((name) => !known.includes(name));
    if (unknown.length > 0) {
      const rest = known.length === 0 ? "nothing is exported" : `only ${known.join(" and ")} is used`;
      this.warnings.push(`${variable}=${unknown.join()} is not supported (${exporters[signal].join(", ")}): ${rest}`);
      if (known.length === 0) this.#fail(signal, `${variable}=${unknown.join()} is not supported`);
    }
    return known.flatMap((name) => (name === "otlp" ? (this.#protocol(signal) ?? []) : (name as Exporter)));
  }

  #protocol(signal: Signal): Protocol | undefined {
    const name = `OTEL_EXPORTER_OTLP_${signal}_PROTOCOL`;
    const wanted = this.#choice(name) ?? this.#choice("OTEL_EXPORTER_OTLP_PROTOCOL") ?? DEFAULT_PROTOCOL;
    const protocol = protocols.find((known) => known === wanted);
    if (protocol === undefined) {
      // Not replaced by another protocol: the endpoint would not understand it.
      this.warnings.push(
        `${signal.toLowerCase()} are not exported: protocol ${wanted} is not supported for them; ` +
          `set ${name} to ${protocols.join(" or ")}, with an endpoint that supports it`,
      );
      this.#fail(signal, `the protocol ${wanted} is not supported (use ${protocols.join(" or ")})`);
    } else if (protocol !== "grpc") {
      this.#checkUrl(signal);
    }
    return protocol;
  }

  #checkUrl(signal: Signal): void {
    const set = [`OTEL_EXPORTER_OTLP_${signal}_ENDPOINT`, "OTEL_EXPORTER_OTLP_ENDPOINT"].find((name) => this.text(name) !== undefined);
    if (set === undefined || /^https?:\/\//i.test(this.text(set)!)) return;
    this.warnings.push(`${set}=${shownEndpoint(this.text(set)!)} does not begin with http:// or https://, so nothing arrives there`);
  }

  sampler(): SamplerConfiguration {
    const name = this.#choice("OTEL_TRACES_SAMPLER") ?? "parentbased_always_on";
    const parentBased = name.startsWith("parentbased_");
    const root = parentBased ? name.slice("parentbased_".length) : name;
    const ratio = this.#ratio();
    if (root === "always_on" || root === "always_off" || root === "traceidratio") return { root, parentBased, ratio };
    this.warnings.push(`OTEL_TRACES_SAMPLER=${name} is not a sampler: parentbased_always_on is used`);
    return { root: "always_on", parentBased: true, ratio };
  }

  #ratio(): number {
    const text = this.text("OTEL_TRACES_SAMPLER_ARG");
    const ratio = Number(text ?? 1);
    if (ratio >= 0 && ratio <= 1) return ratio;
    this.warnings.push(`OTEL_TRACES_SAMPLER_ARG=${text} is not between 0 and 1: 1 is used`);
    return 1;
  }

  batch(prefix: string, delay: number): BatchConfiguration {
    const maxQueueSize = this.number(`${prefix}_MAX_QUEUE_SIZE`, 2048);
    return {
      scheduledDelayMillis: this.number(`${prefix}_SCHEDULE_DELAY`, delay),
      exportTimeoutMillis: this.timeout(`${prefix}_EXPORT_TIMEOUT`),
      maxQueueSize,
      maxExportBatchSize: Math.min(this.number(`${prefix}_MAX_EXPORT_BATCH_SIZE`, 512), maxQueueSize),
    };
  }

  limits<K extends string>(variables: Readonly<Record<K, readonly string[]>>): Limits<K> {
    const found = Object.entries<readonly string[]>(variables).map(([limit, names]) => {
      const values = names.map((name) => this.#number(name, 0));
      return [limit, values.find((value) => value !== undefined)] as const;
    });
    return Object.fromEntries(found.filter(([, value]) => value !== undefined)) as Limits<K>;
  }

  /** The exporters silently drop a header that they cannot read. */
  checkPairs(): void {
    const lists = Object.keys(this.#env).filter((name) => name === "OTEL_RESOURCE_ATTRIBUTES" || /^OTEL_EXPORTER_OTLP_.*HEADERS$/.test(name));
    for (const name of lists) {
      const { errors } = name === "OTEL_RESOURCE_ATTRIBUTES" ? parseKeyValueList(this.text(name) ?? "") : checkHeaders(this.text(name) ?? "");
      for (const error of errors) this.warnings.push(`a part of ${name} is ignored: ${error}`);
    }
  }

  /** To be called last: what nobody has asked for is not obeyed. */
  checkOthers(): void {
    const propagators = this.#choice("OTEL_PROPAGATORS");
    if (propagators !== undefined && propagators.split(",").some((name) => !["tracecontext", "baggage"].includes(name.trim())))
      this.warnings.push(`OTEL_PROPAGATORS=${propagators} is not supported: traces are always passed on as tracecontext and baggage`);
    const others = Object.keys(this.#env).filter(
      (name) => name.startsWith("OTEL_") && this.#env[name]?.trim() && !this.#asked.has(name) && !KNOWN.test(name) && !isForeign(name),
    );
    for (const name of others) this.warnings.push(`${name} is not supported: it has no effect`);
  }
}
