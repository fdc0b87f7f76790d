/**
 * The only use of private members of OpenTelemetry's exporters. Their results omit two parts of a collector's response: how long to
 * wait, and which part of a batch it has rejected. And their transport for gRPC is replaced.
 * test/telemetry/collector-responses.test.ts fails if an upgrade removes a member.
 */
import type { ExportResult } from "@opentelemetry/core";
import { BusyError } from "./collector-responses.ts";
import { withRetries } from "./grpc-retries.ts";

/** The common interface of the exporters of all signals. */
export interface BatchExporter<Batch> {
  export(batch: Batch, done: (result: DetailedResult) => void): void;
  forceFlush?(): Promise<void>;
  shutdown(): Promise<void>;
}

export interface DetailedResult extends ExportResult {
  /** Set if the collector has accepted only a part of the batch. */
  readonly rejection?: Rejection | undefined;
}

export interface Rejection {
  readonly count: number;
  /** The collector's own text, which may be empty. */
  readonly reason: string;
}

export interface TransportResponse {
  readonly status: "success" | "retryable" | "failure";
  readonly data?: Uint8Array | undefined;
  readonly error?: Error;
  readonly retryInMillis?: number | undefined;
}

export interface Transport {
  send(data: Uint8Array, timeoutMs: number): Promise<TransportResponse>;
  shutdown(): void;
  /** Over HTTP, the transport for a single attempt. */
  readonly _transport?: Transport;
}

/** In JSON, a count is a string. */
type PartialSuccess = Readonly<Partial<Record<"rejectedSpans" | "rejectedDataPoints" | "rejectedLogRecords" | "errorMessage", unknown>>>;

interface Delegate {
  export(batch: unknown, done: (result: DetailedResult) => void): void;
  _transport: Transport;
  readonly _responseHandler: { handleResponse(response: { readonly partialSuccess?: PartialSuccess | null } | null): void };
}

const delegateOf = (exporter: object): Delegate => (exporter as { readonly _delegate: Delegate })._delegate;

export function withTransport<T extends object>(exporter: T, transport: Transport): T {
  delegateOf(exporter)._transport = transport;
  return exporter;
}

/** Makes the exporter's results detailed. Unless `retriesWhenBusy`, it also makes one attempt instead of six if the collector is busy. */
export function withDetailedResults<Batch>(exporter: BatchExporter<Batch>, retriesWhenBusy: boolean): BatchExporter<Batch> {
  const delegate = delegateOf(exporter);
  const { _transport: attempts } = delegate._transport;
  if (attempts === undefined) delegate._transport = withRetries(delegate._transport, retriesWhenBusy);
  else reportBusy(attempts, retriesWhenBusy);
  reportRejections(delegate);
  return exporter;
}

/** A retryable response without an error has the status 429, 502, 503 or 504. */
function reportBusy(transport: Transport, retries: boolean): void {
  const send = transport.send.bind(transport);
  transport.send = async (data, timeoutMs) => {
    const response = await send(data, timeoutMs);
    if (response.status !== "retryable" || response.error !== undefined) return response;
    return { ...response, status: retries ? "retryable" : "failure", error: new BusyError(response.retryInMillis) };
  };
}

/** The delegate calls its response handler and then the export's callback in one step. */
function reportRejections(delegate: Delegate): void {
  const handler = delegate._responseHandler;
  const [logResponse, exportBatch] = [handler.handleResponse.bind(handler), delegate.export.bind(delegate)];
  let latest: Rejection | undefined;
  handler.handleResponse = (response) => {
    latest = rejectionOf(response?.partialSuccess ?? {});
    logResponse(response);
  };
  delegate.export = (batch, done) =>
    exportBatch(batch, (result) => {
      const rejection = latest;
      latest = undefined;
      done({ ...result, rejection });
    });
}

/** A message without a count is only a warning. */
function rejectionOf({ rejectedSpans, rejectedDataPoints, rejectedLogRecords, errorMessage }: PartialSuccess): Rejection | undefined {
  const count = Number(rejectedSpans ?? rejectedDataPoints ?? rejectedLogRecords);
  return count > 0 ? { count, reason: typeof errorMessage === "string" ? errorMessage : "" } : undefined;
}
