/**
 * Sums up the requests to one address, in constant memory.
 *
 *   requests     o o o x x x x x o o o       o: succeeded, x: failed
 *   interval           |---------|           from the first failed request until the next success has arrived
 *   outage           |-----------|           between two successful responses
 *
 * So a server that hangs for a second and then answers everything has an outage, although no request failed.
 *
 * A URL that fails only in part also has a short outage around each failure. So the failures of an outage count as `failed_in_outages` only
 * if it lasts for `MIN_OUTAGE_MS`, or is the longest in a round that has no such outage.
 */
import { longestIntervals, type Outage, reportLimits, type UrlReport } from "../../core/model/drill-application.ts";

export const PERIOD_MS = 50;
/** A URL works if all requests of two seconds have succeeded. One success is not enough, because one of its backends may be dead. */
export const STEADY_REQUESTS: number = 2_000 / PERIOD_MS;
/** Without a failed request, a shorter time between two responses is ordinary jitter. */
export const MIN_OUTAGE_MS = 250;
/** Intervals that are closer are joined. */
const JOIN_MS = 500;

export interface LoggedRequest {
  readonly sentAt: number;
  result?: { readonly at: number; readonly failure: string | undefined };
}

export class RequestLog {
  /** The oldest open request, and all later ones. Results are counted in the order of sending. */
  readonly #queue: LoggedRequest[] = [];
  #intervals: Outage[] = [];
  #sent = 0;
  #failed = 0;
  #successesInARow = 0;
  #countedUntil = -Infinity;
  #lastFailure: string | undefined;
  #lastSuccessAt: number | undefined;
  #longestGapMs = 0;
  #unmeasuredMs = 0;
  /** The requests since the failures have begun to outnumber the successes, their present lead, and their largest. */
  #stretch = { requests: 0, lead: 0, peak: 0 };
  #longestStretch = 0;
  #failuresInARow = 0;
  /** Without the outage that is under way, and without a short one of this round. */
  #failedInOutages = 0;
  /** The most failures in a row in this round. */
  #longestSeries = 0;

  /** `workingAt` is a time at which the address is known to have worked. */
  constructor(workingAt?: number) {
    this.#lastSuccessAt = workingAt;
  }

  beginRound(): void {
    this.#failedInOutages += this.#shortOutageFailures();
    this.#longestSeries = 0;
  }

  begin(sentAt: number): LoggedRequest {
    const request = { sentAt };
    this.#queue.push(request);
    return request;
  }

  end(request: LoggedRequest, at: number, failure?: string): void {
    request.result = { at, failure };
    if (failure === undefined) {
      this.#longestGapMs = Math.max(this.#longestGapMs, at - (this.#lastSuccessAt ?? at));
      this.#lastSuccessAt = at;
    }
    this.#countEnded();
  }

  /** The request counts as not sent. */
  discard(request: LoggedRequest): void {
    this.#queue.splice(this.#queue.indexOf(request), 1);
    this.#countEnded();
  }

  /** Takes that much off the time since the last success. */
  excuse(ms: number): void {
    if (this.#lastSuccessAt !== undefined) this.#lastSuccessAt += ms;
  }

  /** The drill's own process has stalled. That is no outage, unless one was under way. */
  skip(from: number, to: number): void {
    this.#unmeasuredMs += to - from;
    if (this.#lastSuccessAt !== undefined && from - this.#lastSuccessAt < MIN_OUTAGE_MS) this.#lastSuccessAt += to - from;
  }

  get lastFailure(): string | undefined {
    return this.#lastFailure;
  }

  /** The longest time in which most requests failed. It ends where the failures had their largest lead. */
  get mostlyFailingMs(): number {
    return this.#longestStretch * PERIOD_MS;
  }

  /** It grows with each failed request, and with each outage that is the longest so far. */
  get harm(): number {
    return this.#failed + this.#longestOutageMs();
  }

  /** Whether it works, judged by requests of which one was sent at `since` or later. */
  isWorking(since: number): boolean {
    return this.#countedUntil >= since && this.#successesInARow >= STEADY_REQUESTS;
  }

  /** Requests that are still open are left out. */
  summary(): Omit<UrlReport, "url" | "address" | "recovered"> {
    const inOutages = this.#failedInOutages + this.#shortOutageFailures() + outageFailures(this.#failuresInARow);
    return {
      sent: this.#sent,
      failed: this.#failed,
      ...(inOutages > 0 && { failed_in_outages: inOutages }),
      longest_outage_ms: this.#longestOutageMs(),
      outages: longestIntervals(this.#intervals, reportLimits.intervals),
      unmeasured_ms: Math.round(this.#unmeasuredMs),
    };
  }

  #longestOutageMs(): number {
    const isFailing = this.#failed > 0 && this.#successesInARow === 0;
    const ongoingMs = isFailing ? this.#intervals.at(-1)!.to_ms - (this.#lastSuccessAt ?? 0) : 0;
    const longestMs = Math.round(Math.max(this.#longestGapMs, ongoingMs));
    return this.#failed > 0 || longestMs >= MIN_OUTAGE_MS ? longestMs : 0;
  }

  #shortOutageFailures(): number {
    return this.#longestSeries - outageFailures(this.#longestSeries);
  }

  #countEnded(): void {
    while (this.#queue[0]?.result !== undefined) this.#count(this.#queue.shift() as Required<LoggedRequest>);
  }

  #extendStretch(hasFailed: boolean): void {
    const { requests, lead, peak } = this.#stretch;
    const next = lead + (hasFailed ? 1 : -1);
    this.#stretch = next > 0 ? { requests: requests + 1, lead: next, peak: Math.max(peak, next) } : { requests: 0, lead: 0, peak: 0 };
    if (next > peak) this.#longestStretch = Math.max(this.#longestStretch, requests + 1);
  }

  #count({ sentAt, result: { at, failure } }: Required<LoggedRequest>): void {
    const [last, wasFailing] = [this.#intervals.at(-1), this.#successesInARow === 0];
    this.#sent += 1;
    this.#countedUntil = sentAt;
    this.#extendStretch(failure !== undefined);
    this.#successesInARow = failure === undefined ? this.#successesInARow + 1 : 0;
    if (failure === undefined) this.#failedInOutages += outageFailures(this.#failuresInARow);
    this.#failuresInARow = failure === undefined ? 0 : this.#failuresInARow + 1;
    this.#longestSeries = Math.max(this.#longestSeries, this.#failuresInARow);
    if (failure === undefined) {
      if (last !== undefined && wasFailing) this.#intervals[this.#intervals.length - 1] = { ...last, to_ms: Math.round(at) };
      return;
    }
    this.#failed += 1;
    this.#lastFailure = failure;
    if (last !== undefined && (wasFailing || sentAt - last.to_ms < JOIN_MS)) {
      this.#intervals[this.#intervals.length - 1] = { ...last, to_ms: Math.max(last.to_ms, Math.round(at)), failed: last.failed + 1 };
      return;
    }
    if (this.#intervals.length >= 2 * reportLimits.intervals) this.#intervals = longestIntervals(this.#intervals, reportLimits.intervals);
    this.#intervals.push({ from_ms: Math.round(sentAt), to_ms: Math.round(at), failed: 1, reason: failure });
  }
}

/** Returns 0 if that many failures in a row span less than `MIN_OUTAGE_MS`. */
function outageFailures(inARow: number): number {
  return inARow * PERIOD_MS >= MIN_OUTAGE_MS ? inARow : 0;
}
