/** Tracks why this process's exports fail, in plain words for the list of problems. It does not load OpenTelemetry. */
import { withoutValues } from "../util/base/redaction.ts";
import { describeConnectionError } from "../util/base/connection-errors.ts";
import { printable } from "../util/base/printable.ts";
import { isBusy } from "./collector-responses.ts";
import type { Protocol } from "./configuration.ts";
import type { Rejection } from "./exporter-internals.ts";
import { parseKeyValueList } from "./key-value-list.ts";

export type Signal = "traces" | "metrics" | "logs";
export type Subject = Signal | "tasks' output";

export const SIGNALS: readonly Signal[] = ["traces", "metrics", "logs"];
const SUBJECTS: readonly Subject[] = [...SIGNALS, "tasks' output"];
const MAX_DETAIL_LENGTH = 120;
/** Longer than the delay of the alert for problems, plus one export interval. */
export const LOSS_LISTED_MS = 180_000;
const ITEM_NAMES: Readonly<Record<Signal, string>> = { traces: "span", metrics: "data point", logs: "line" };
/** Shorter words of a header, such as `Bearer`, are no secrets. */
const MIN_SECRET_LENGTH = 7;

export class ExportFailures {
  readonly #causes = new Map<Subject, string>();
  readonly #losses = new Map<Subject, { readonly cause: string; readonly until: number }>();

  /** `cause` is undefined after a successful export. */
  set(subject: Subject, cause: string | undefined): void {
    if (cause === undefined) this.#causes.delete(subject);
    else this.#causes.set(subject, cause);
  }

  /** Lists a loss of data for a while, also if other exports succeed. One that recurs every `intervalMs` stays listed. */
  noteLoss(subject: Subject, cause: string, intervalMs: number = 0): void {
    this.#losses.set(subject, { cause, until: performance.now() + Math.max(LOSS_LISTED_MS, 2 * intervalMs) });
  }

  /** Such as "traces and metrics: the collector at … refuses connections". Undefined while all exports succeed. */
  describe(): string | undefined {
    for (const [subject, { until }] of this.#losses) if (performance.now() >= until) this.#losses.delete(subject);
    if (this.#causes.size + this.#losses.size === 0) return undefined;
    const causeOf = (subject: Subject): string | undefined => this.#causes.get(subject) ?? this.#losses.get(subject)?.cause;
    const byCause = Map.groupBy(SUBJECTS, causeOf);
    byCause.delete(undefined);
    return Array.from(byCause, ([cause, subjects]) => `${subjects.join(" and ")}: ${cause}`).join("; ");
  }
}

type Rules = readonly (readonly [error: RegExp, meaning: string])[];

const CREDENTIALS = "refuses our credentials (check OTEL_EXPORTER_OTLP_HEADERS)";
const TOO_LARGE = "refuses a batch as too large (lower OTEL_BSP_MAX_EXPORT_BATCH_SIZE, or raise its limit)";
const NEEDS_TLS = "expects TLS (begin the endpoint with https://)";
const USE_HTTP = "(if this is its HTTP port, set OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf, or use its gRPC port, usually 4317)";
const USE_GRPC = "(if this is its gRPC port, set OTEL_EXPORTER_OTLP_PROTOCOL=grpc, or use its HTTP port, usually 4318)";

const COMMON_RULES: Rules = [
  [/key values mismatch/, "cannot be used, because our client certificate and its key do not match"],
  [/wrong version number|packet length too long/, "does not use TLS (begin the endpoint with http://)"],
];

const HTTP_RULES: Rules = [
  [/^HPE_|^415 /, `does not answer in HTTP ${USE_GRPC}`],
  [/^40[13] /, CREDENTIALS],
  [/^400 .*HTTPS/s, NEEDS_TLS],
  [/^40[45] /, "does not accept this signal at this path (check the endpoint's path, and the collector's pipelines)"],
  [/^413 /, TOO_LARGE],
  [/^ERR_INVALID_PROTOCOL/, "cannot be used, because the endpoint does not begin with http:// or https://"],
  [/retryable status/, "is overloaded or unavailable (HTTP status 429, 502, 503 or 504)"],
  [/Request timed out/, "does not answer"],
  [/^ECONNRESET|^EPIPE/, `closes the connection ${USE_GRPC}`],
];

const GRPC_RULES: Rules = [
  [/UNAUTHENTICATED|PERMISSION_DENIED/, CREDENTIALS],
  [/UNIMPLEMENTED/, "does not accept this signal over gRPC (check the port, and the collector's pipelines)"],
  [/RESOURCE_EXHAUSTED.*larger than/, TOO_LARGE],
  [/RESOURCE_EXHAUSTED/, "is overloaded"],
  [/Protocol error/, `does not answer in gRPC ${USE_HTTP}`],
];

/** HTTP's Bad Request and Unprocessable Content, and gRPC's INVALID_ARGUMENT. */
const INVALID_DATA_CODES: ReadonlySet<unknown> = new Set([400, 422, 3]);

/** Whether the collector has refused the data itself. OTLP forbids sending such data again. */
export function isDataRefused(error: unknown): boolean {
  return INVALID_DATA_CODES.has((error as { code?: unknown } | undefined)?.code);
}

export function isTooLarge(error: unknown): boolean {
  const { code, message = "" } = (error ?? {}) as { code?: unknown; message?: string };
  return code === 413 || /RESOURCE_EXHAUSTED.*larger than/.test(message);
}

/** A server with TLS answers plain HTTP with the status 400, which is then no refusal of the data. */
export function lacksTls(error: unknown): boolean {
  return describeExportError(error, "http/protobuf") === NEEDS_TLS;
}

/** Returns a phrase to follow the collector's name. It quotes the reason without the values of our `headers`. */
export function describeRejection({ count, reason }: Rejection, signal: Signal, headers: string): string {
  const words = headers.split(",").flatMap((header) => Object.values(parseKeyValueList(header).pairs).flatMap((value) => value.split(" ")));
  const redacted = withoutValues(
    reason,
    words.filter(({ length }) => length >= MIN_SECRET_LENGTH),
  );
  const shown = printable(redacted.slice(0, MAX_DETAIL_LENGTH));
  return `has rejected ${count} ${ITEM_NAMES[signal]}${count === 1 ? "" : "s"} of a batch (${shown || "it gives no reason"})`;
}

/** Returns a phrase to follow the collector's name. It never quotes a response, which could repeat a secret header. */
export function describeExportError(error: unknown, protocol: Protocol): string {
  const { code = "", message = "", data = "" } = (error ?? {}) as { code?: string | number; message?: string; data?: string };
  // The code is needed too, because Node reports its attempts at several addresses as one error without a message.
  const details = `${code} ${message}`.trim();
  const rules = [...COMMON_RULES, ...(protocol === "grpc" ? GRPC_RULES : HTTP_RULES)];
  const known = rules.find(([pattern]) => pattern.test(`${details} ${data.slice(0, MAX_DETAIL_LENGTH)}`))?.[1];
  if (known !== undefined) return known;
  if (protocol === "grpc" && isBusy(error)) return `is overloaded or unavailable (gRPC status ${code})`;
  if (typeof code === "number" && protocol !== "grpc") return `refuses the data with HTTP status ${code}`;
  const fallback = typeof code === "number" ? `refuses the data with gRPC status ${code}` : `cannot be used (${code || "see the log"})`;
  return describeConnectionError(details) ?? fallback;
}
