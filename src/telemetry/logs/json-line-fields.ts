/** Reads the trace and the level from a task's line of JSON, under the keys that the common logging libraries use. */
import { isValidSpanId, isValidTraceId, SeverityNumber, type SpanContext } from "@opentelemetry/api";

export interface LineFields {
  readonly spanContext?: SpanContext;
  readonly severityText?: string;
  readonly severityNumber?: SeverityNumber;
}

/** A key is compared in lower case, and without `_` and `.`. So `trace_id`, `traceId` and `trace.id` are the same. The first that fits is used. */
const KEYS = {
  traceId: ["traceid", "oteltraceid", "@tr"],
  spanId: ["spanid", "otelspanid", "@sp"],
  traceFlags: ["traceflags"],
  level: ["level", "severity", "severitytext", "levelname", "loglevel", "lvl", "@l"],
} as const;

/** The spellings of these keys. The test saves the parsing of other lines. */
const MAY_HAVE_KEY = /(?:id|level|name|severity|text|lvl|@tr|@l)"\s*:/i;
const MAX_KEY_LENGTH = 16;
const LEVEL_TEXT = /^[a-z]\w{0,31}$/i;

const { TRACE, DEBUG, INFO, INFO2, WARN, ERROR, FATAL } = SeverityNumber;
const SEVERITIES: ReadonlyMap<string, SeverityNumber> = new Map(
  Object.entries({
    ...{ trace: TRACE, verbose: TRACE, debug: DEBUG, info: INFO, information: INFO, notice: INFO2, warn: WARN, warning: WARN },
    ...{ err: ERROR, error: ERROR, severe: ERROR, crit: FATAL, critical: FATAL, alert: FATAL, emergency: FATAL, fatal: FATAL, panic: FATAL },
  }),
);
/** Those of pino and Bunyan. */
const NUMBERED_LEVELS: Readonly<Record<number, string>> = { 10: "trace", 20: "debug", 30: "info", 40: "warn", 50: "error", 60: "fatal" };

/** Returns no fields for a line that is not one JSON object. Invalid values are ignored. */
export function jsonLineFields(line: string): LineFields {
  const values = topLevelValues(line);
  if (values === undefined) return {};
  const find = (keys: readonly string[], isValid: (text: string) => boolean): string | undefined =>
    keys.map((key) => values.get(key)).find((value): value is string => typeof value === "string" && isValid(value));
  const traceId = find(KEYS.traceId, isValidTraceId)?.toLowerCase();
  const spanId = find(KEYS.spanId, isValidSpanId)?.toLowerCase();
  const traceFlags = Number.parseInt(find(KEYS.traceFlags, (text) => /^[\da-f]{2}$/i.test(text)) ?? "0", 16);
  const level = values.get("level");
  const severityText = find(KEYS.level, (text) => LEVEL_TEXT.test(text)) ?? (typeof level === "number" ? NUMBERED_LEVELS[level] : undefined);
  const severityNumber = SEVERITIES.get(severityText?.toLowerCase() ?? "");
  return {
    // In OTLP, an empty span id means none.
    ...(traceId !== undefined && { spanContext: { traceId, spanId: spanId ?? "", traceFlags } }),
    ...(severityText !== undefined && { severityText }),
    ...(severityNumber !== undefined && { severityNumber }),
  };
}

function topLevelValues(line: string): Map<string, unknown> | undefined {
  if (!/^\s*\{/.test(line) || !line.trimEnd().endsWith("}") || !MAY_HAVE_KEY.test(line)) return undefined;
  try {
    const entries = Object.entries(JSON.parse(line) as object).filter(([key]) => key.length <= MAX_KEY_LENGTH);
    return new Map(entries.map(([key, value]) => [key.toLowerCase().replaceAll(/[_.]/g, ""), value]));
  } catch {
    return undefined;
  }
}
