/** Hands the lines of the log, as they are printed, to an OpenTelemetry logger. Only loaded when logs are exported. */
import { ROOT_CONTEXT, SeverityNumber, trace, type Attributes, type Logger } from "@opentelemetry/api";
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

/** Every line says them, and the resource does, too. */
const OF_PROCESS = ["service", "role", "name", "pid"];

export function exportLine(logger: Logger, text: string): void {
  const { level, time, msg, trace_id: traceId, span_id: spanId, trace_flags: flags, error, ...rest } = JSON.parse(text) as Line;
  const fields = Object.fromEntries(Object.entries(rest).filter(([name]) => !OF_PROCESS.includes(name)));
  logger.emit({
    timestamp: new Date(time),
    severityNumber: severities[level],
    severityText: level,
    body: msg,
    attributes: { ...fields, ...(error && exceptionAttributes(error)) },
    ...(traceId && spanId && { context: trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: parseInt(flags ?? "0", 16) }) }),
  });
}

/** As OpenTelemetry's conventions name them. */
function exceptionAttributes({ code, chain, remedy, stack }: NonNullable<Line["error"]>): Attributes {
  return {
    "exception.type": code ?? "Error",
    "exception.message": chain.join(": "),
    ...(stack !== undefined && { "exception.stacktrace": stack }),
    ...(remedy !== undefined && { remedy }),
  };
}
