/**
 * Sums up the requests to an ingress, without those that it could not answer because the drill had taken its host down.
 *
 *   host         ------XXXXXXXXXXXX-----------
 *   requests     o o o - - - - - - - - x o o o       o: succeeded, x: failed with a response, -: no response
 *   excused            |-------------|
 *
 *   a request, or a time without any response                                  is
 *   in a round that is not excused                                             judged
 *   that ends in a response, such as 503                                       judged, because the ingress is running
 *   before the cluster has recovered                                           excused
 *   after that, until the ingress first responds, for up to `START_MS`         excused
 *   later                                                                      judged
 *
 * The drill may learn only at the end of a round that the host was down, so each round is counted in both ways.
 */
import type { RequestFigures } from "../../core/model/drill-application.ts";
import { MIN_OUTAGE_MS, RequestLog } from "./request-log.ts";

/** The daemons of a host start together, and its ingress may be the last. */
export const START_MS = 10_000;

interface Round {
  readonly strict: RequestLog;
  readonly lenient: RequestLog;
  /** The time at which the cluster had recovered. It is set only if the round is excused. */
  recoveredAt?: number;
  excusedUntil: number;
  respondedAt: number;
}

export type EndRequest = (at: number, failure: string | undefined, hasResponse: boolean) => void;

export class IngressLog {
  /** The first has the requests before the first fault. */
  readonly #rounds: Round[] = [];

  constructor(now: number) {
    this.beginRound(now);
  }

  beginRound(now: number): void {
    this.#rounds.push({ strict: new RequestLog(now), lenient: new RequestLog(now), excusedUntil: Infinity, respondedAt: now });
  }

  /** Call it when the cluster has recovered, if the host was down in this round. */
  excuseRound(now: number): void {
    Object.assign(this.#rounds.at(-1)!, { recoveredAt: now, excusedUntil: now + START_MS });
  }

  begin(sentAt: number): EndRequest {
    const round = this.#rounds.at(-1)!;
    const { strict, lenient } = round;
    const [inStrict, inLenient] = [strict.begin(sentAt), lenient.begin(sentAt)];
    return (at, failure, hasResponse) => {
      strict.end(inStrict, at, failure);
      if (hasResponse) noteResponse(round, at);
      if (hasResponse || sentAt >= round.excusedUntil) lenient.end(inLenient, at, failure);
      else lenient.discard(inLenient);
    };
  }

  /** The drill's own process has stalled. */
  skip(from: number, to: number): void {
    const { strict, lenient } = this.#rounds.at(-1)!;
    for (const log of [strict, lenient]) log.skip(from, to);
  }

  /** Undefined if no round was excused. */
  get judged(): (RequestFigures & { readonly mostlyFailingMs: number }) | undefined {
    if (this.#rounds.every(({ recoveredAt }) => recoveredAt === undefined)) return undefined;
    const logs = this.#rounds.map(({ strict, lenient, recoveredAt }) => (recoveredAt === undefined ? strict : lenient));
    const summaries = logs.map((log) => log.summary());
    const inOutages = summaries.reduce((sum, { failed_in_outages = 0 }) => sum + failed_in_outages, 0);
    return {
      sent: summaries.reduce((sum, { sent }) => sum + sent, 0),
      failed: summaries.reduce((sum, { failed }) => sum + failed, 0),
      ...(inOutages > 0 && { failed_in_outages: inOutages }),
      longest_outage_ms: Math.max(...summaries.map(({ longest_outage_ms }) => longest_outage_ms)),
      mostlyFailingMs: Math.max(...logs.map(({ mostlyFailingMs }) => mostlyFailingMs)),
    };
  }
}

function noteResponse(round: Round, at: number): void {
  const silentMs = Math.min(at, round.excusedUntil) - round.respondedAt;
  // The ordinary pauses between failed responses belong to their outage.
  if (silentMs >= MIN_OUTAGE_MS) round.lenient.excuse(silentMs);
  round.respondedAt = at;
  if (round.recoveredAt !== undefined) round.excusedUntil = Math.min(round.excusedUntil, at);
}
