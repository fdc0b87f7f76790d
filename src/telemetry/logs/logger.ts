/**
 * Logs: one JSON object per line, on standard error by default, with `service`, `role`, `name` and, once there is
 * one, the `epoch`. Never on standard output, which belongs to a command's data.
 */

import { pino, type DestinationStream } from "pino";

import { redactText } from "../../util/base/redaction.ts";
import { MesarchError, errorChain } from "../../util/base/errors.ts";
import { AssertionFailure } from "../../util/base/assert.ts";
import { LogFile } from "./log-file.ts";
import { Repeats } from "./repeats.ts";

export type LogLevel = "debug" | "info" | "warn" | "error" | "silent";

/**
 * Two fields are treated: `error` (anything thrown) becomes its code, remedy, chain of causes and stack; `traceparent`
 * becomes `trace_id`, `span_id` and `trace_flags`. Every other field is printed as it is, apart from what `redactText` removes.
 */
export interface LogFields {
  readonly error?: unknown;
  readonly traceparent?: string | undefined;
  readonly [name: string]: unknown;
}

export interface Logger {
  /** May be set at any time; shared with every child and parent. */
  level: LogLevel;
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** Every line from now on, as it is printed, also goes to `listener`. There is one, for the whole family. */
  forward(listener: (line: string) => void): void;
  /** A logger whose lines carry `fields` as well. A function is asked for them at each line that is printed. */
  child(fields: LogFields | (() => LogFields)): Logger;
}

export interface LoggerOptions {
  /** "mesarch-master" and the like: the telemetry service name. */
  readonly service: string;
  readonly role: string;
  /** This process among its equals. */
  readonly name: string;
  /** Default "info". */
  readonly level?: LogLevel;
  /** Path to append to. Default: standard error. */
  readonly file?: string;
  /** Is given what opens `file` anew, to be called once it was moved away. */
  readonly onRotation?: (reopen: () => void) => void;
  /** Where lines go instead, one call per line. For tests. */
  readonly destination?: DestinationStream;
}

export function createLogger(options: LoggerOptions): Logger {
  const destination =
    options.destination ??
    new LogFile({
      target: options.file ?? 2,
      onDropped: (lines) => base.warn({ lines }, "log lines were dropped: they could not be written"),
    });
  const shared: Shared = { level: options.level ?? "info", repeats: new Repeats(), listener: undefined };
  const base: pino.Logger = pino(
    {
      level: "debug",
      base: { service: options.service, role: options.role, name: options.name, pid: process.pid },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: describeError },
    },
    {
      write(given: string): void {
        const line = redactText(given);
        destination.write(line);
        shared.listener?.(line);
      },
    },
  );
  if (destination instanceof LogFile) {
    options.onRotation?.(() => {
      try {
        destination.reopen();
      } catch (error) {
        base.warn({ error }, "the log file cannot be reopened; log lines still go to the old one");
      }
    });
  }
  return new PinoLogger(base, shared);
}

const ranks: { readonly [L in LogLevel]: number } = { debug: 1, info: 2, warn: 3, error: 4, silent: 5 };

interface Shared {
  level: LogLevel;
  readonly repeats: Repeats;
  listener: ((line: string) => void) | undefined;
}

class PinoLogger implements Logger {
  readonly #pino: pino.Logger;
  /** One per family of loggers; pino's own children would keep the level of their birth. */
  readonly #shared: Shared;
  /** Fields of the moment. */
  readonly #present: (() => LogFields) | undefined;

  constructor(base: pino.Logger, shared: Shared, present?: () => LogFields) {
    this.#pino = base;
    this.#shared = shared;
    this.#present = present;
  }

  get level(): LogLevel {
    return this.#shared.level;
  }

  set level(level: LogLevel) {
    this.#shared.level = level;
  }

  debug(message: string, fields?: LogFields): void {
    this.#write("debug", message, fields);
  }

  info(message: string, fields?: LogFields): void {
    this.#write("info", message, fields);
  }

  warn(message: string, fields?: LogFields): void {
    this.#write("warn", message, fields);
  }

  error(message: string, fields?: LogFields): void {
    this.#write("error", message, fields);
  }

  forward(listener: (line: string) => void): void {
    this.#shared.listener = listener;
  }

  child(fields: LogFields | (() => LogFields)): Logger {
    const present = this.#present;
    if (typeof fields !== "function") return new PinoLogger(this.#pino.child(withTraceIds(fields)), this.#shared, present);
    return new PinoLogger(this.#pino, this.#shared, present === undefined ? fields : () => ({ ...present(), ...fields() }));
  }

  #write(level: Exclude<LogLevel, "silent">, message: string, fields?: LogFields): void {
    if (ranks[level] < ranks[this.#shared.level]) return;
    if (level === "warn" && fields?.error !== undefined && isExpected(fields.error)) {
      const repeated = this.#shared.repeats.take(message, errorChain(fields.error).join("\n"), performance.now());
      if (repeated === undefined) return;
      if (repeated > 0) fields = { ...fields, repeated };
    }
    const all = this.#present === undefined ? fields : { ...this.#present(), ...fields };
    if (all === undefined) this.#pino[level](message);
    else this.#pino[level](withTraceIds(all), message);
  }
}

function withTraceIds(fields: LogFields): LogFields {
  if (fields.traceparent === undefined) return fields;
  const { traceparent, ...rest } = fields;
  const [, traceId, spanId, flags] = traceparent.split("-");
  return { ...rest, trace_id: traceId, span_id: spanId, trace_flags: flags };
}

interface PrintedError {
  readonly code?: string;
  readonly chain: readonly string[];
  readonly remedy?: string;
  readonly stack?: string;
}

/** A refusal or a failure of what is outside: with a code of the system's, gRPC's or ours, or of a class of its own. The rest are bugs. */
function isExpected(error: unknown): boolean {
  if (error instanceof MesarchError) return error.code !== "internal";
  if (!(error instanceof Error) || BUGS.some((kind) => error instanceof kind)) return false;
  return "code" in error || error.constructor !== Error;
}

const BUGS = [AssertionFailure, TypeError, RangeError, ReferenceError, SyntaxError, AggregateError];

/** How an error is printed. An expected failure needs no stack; anything else does. */
export function describeError(error: unknown): PrintedError {
  return {
    ...(error instanceof MesarchError && { code: error.code }),
    chain: errorChain(error),
    ...(error instanceof MesarchError && error.remedy !== undefined && { remedy: error.remedy }),
    ...(!isExpected(error) && error instanceof Error && error.stack !== undefined && { stack: error.stack }),
  };
}
