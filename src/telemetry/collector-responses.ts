/** Reads from a failed export whether the collector has answered, and whether it has asked for a pause. It does not load OpenTelemetry. */
import { Reader } from "../wire/protobuf/reader.ts";

/** The HTTP status 429, 502, 503 or 504. */
export class BusyError extends Error {
  /** From `Retry-After`. */
  readonly pauseMs: number | undefined;

  constructor(pauseMs: number | undefined) {
    super("Export failed with retryable status");
    this.pauseMs = pauseMs;
  }
}

interface ExportError {
  /** An HTTP or gRPC status, or the code of a system error. */
  readonly code?: number | string;
  /** The trailers of a gRPC call. They are empty if the client has made up the status. */
  readonly metadata?: { get(key: string): readonly unknown[]; getMap(): object };
}

/** A mistake at the collector must not end the export for days. */
const MAX_PAUSE_MS = 3_600_000;
const [CANCELLED, DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED, ABORTED, OUT_OF_RANGE, UNAVAILABLE, DATA_LOSS] = [1, 4, 8, 10, 11, 14, 15];
const RETRYABLE_CODES: ReadonlySet<unknown> = new Set([CANCELLED, DEADLINE_EXCEEDED, ABORTED, OUT_OF_RANGE, UNAVAILABLE, DATA_LOSS]);
const LENGTH_DELIMITED = 2;

/** True if the collector cannot be reached, or does not answer. */
export function isConnectionFailure(error: unknown): boolean {
  if (error instanceof BusyError) return false;
  const { code, metadata } = (error ?? {}) as ExportError;
  if (code === CANCELLED || code === DEADLINE_EXCEEDED || code === UNAVAILABLE) return Object.keys(metadata?.getMap() ?? {}).length === 0;
  return typeof code !== "number";
}

/** OTLP allows another attempt after these statuses. RESOURCE_EXHAUSTED is one of them only if the collector says when. */
export function isRetryableOverGrpc(error: unknown): boolean {
  const { code } = (error ?? {}) as ExportError;
  return RETRYABLE_CODES.has(code) || (code === RESOURCE_EXHAUSTED && retryDelayMs(error) !== undefined);
}

/** True if the collector has answered that it cannot take the batch now. */
export function isBusy(error: unknown): boolean {
  return error instanceof BusyError || (isRetryableOverGrpc(error) && !isConnectionFailure(error));
}

/** Returns the pause from `Retry-After`, or from gRPC's `RetryInfo`. It is 0 if the collector has asked for none. */
export function requestedPauseMs(error: unknown): number {
  const pauseMs = error instanceof BusyError ? error.pauseMs : retryDelayMs(error);
  return Math.min(Math.max(pauseMs ?? 0, 0), MAX_PAUSE_MS);
}

/** The nesting is google.rpc.Status.details (3), Any.value (2), RetryInfo.retry_delay (1), and Duration.seconds (1) and nanos (2). */
function retryDelayMs(error: unknown): number | undefined {
  const [status] = (error as ExportError | undefined)?.metadata?.get("grpc-status-details-bin") ?? [];
  if (!(status instanceof Uint8Array)) return undefined;
  const isRetryInfo = (any: Uint8Array): boolean => Buffer.from(messagesIn(any, 1)[0] ?? []).includes("/google.rpc.RetryInfo");
  try {
    const values = messagesIn(status, 3).flatMap((any) => (isRetryInfo(any) ? messagesIn(any, 2) : []));
    const [delay] = values.flatMap((value) => messagesIn(value, 1));
    return delay && integerIn(delay, 1) * 1_000 + integerIn(delay, 2) / 1e6;
  } catch {
    return undefined;
  }
}

function messagesIn(message: Uint8Array, field: number): Uint8Array[] {
  return readField(message, (field << 3) | LENGTH_DELIMITED, (reader) => reader.bytes());
}

function integerIn(message: Uint8Array, field: number): number {
  return readField(message, field << 3, (reader) => Number(reader.int64()))[0] ?? 0;
}

function readField<T>(message: Uint8Array, wantedTag: number, read: (reader: Reader) => T): T[] {
  const reader = new Reader(message);
  const values: T[] = [];
  while (reader.pos < message.length) {
    const tag = reader.uint32();
    if (tag === wantedTag) values.push(read(reader));
    else reader.skip(tag & 7);
  }
  return values;
}
