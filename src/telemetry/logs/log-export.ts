/** Forwards printed log lines to an OpenTelemetry logger. Loaded only when logs are exported. */
import { ROOT_CONTEXT, SeverityNumber, trace, type Attributes, type Logger } from "@opentelemetry/api";
import { redactText } from "../../util/base/redaction.ts";
import type { describeError } from "./logger.ts";

interface Line extends Attributes {
  readonly level: keyof typeof severities;
  readonly time: string;
  readonly msg: string;
  readonly trace_id?: string;
  readonly span_id?: string;
  readonly trace_flags?: string;
  readonly error?: ReturnType<typeof describeError>;
}

const severities = { debug: SeverityNumber.DEBUG, info: SeverityNumber.INFO, warn: SeverityNumber.WARN, error: SeverityNumber.ERROR };

/** Fields that are omitted because the resource already carries them. */
const PROCESS_FIELDS = ["service", "role", "name", "pid"];

export function exportLine(logger: Logger, text: string): void {
  const { level, time, msg, trace_id: traceId, span_id: spanId, trace_flags: flags, error, ...rest } = JSON.parse(text) as Line;
  const fields = Object.fromEntries(Object.entries(rest).filter(([name]) => !PROCESS_FIELDS.includes(name)));
  logger.emit({
    timestamp: new Date(time),
    severityNumber: severities[level],
    severityText: level,
    body: msg,
    attributes: { ...fields, ...(error && exceptionAttributes(error)) },
    ...(traceId && spanId && { context: trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: parseInt(flags ?? "0", 16) }) }),
  });
}

/** `fields` must not have the names that `Line` lists. */
export function exportRecord(logger: Logger, body: string, fields: Readonly<Record<string, unknown>>, traceparent: string | undefined): void {
  const [, traceId, spanId, flags] = traceparent?.split("-") ?? [];
  const line = { ...fields, level: "info", time: new Date().toISOString(), msg: body, trace_id: traceId, span_id: spanId, trace_flags: flags };
  exportLine(logger, redactText(JSON.stringify(line)));
}

/** Uses the names of the OpenTelemetry semantic conventions. */
function exceptionAttributes({ code, chain, remedy, stack }: NonNullable<Line["error"]>): Attributes {
  return {
    "exception.type": code ?? "Error",
    "exception.message": chain.join(": "),
    ...(stack !== undefined && { "exception.stacktrace": stack }),
    ...(remedy !== undefined && { remedy }),
  };
}
