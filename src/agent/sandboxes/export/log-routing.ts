/**
 * Decides what follows from the collector's answer. A failed request does not show which of its lines is at fault, or whether any is.
 * So logs move between three lanes, which send independently of each other:
 *
 *     shared    batches of many logs
 *     apart     one log in each request, after a failure
 *     blamed    the same, for logs that keep failing while other requests succeed. However many they are, they delay only each other
 *
 * | the answer            | to several logs      | to one log                                                   |
 * | --------------------- | -------------------- | ------------------------------------------------------------ |
 * | accepted              | they advance         | it advances, and returns to the shared lane                  |
 * | accepted in part      | they advance, apart  | it advances, and stays apart for a minute                    |
 * | invalid               | each is sent apart   | its lines are skipped, and it stays apart for a minute       |
 * | too large             | each is sent apart   | half as many lines are sent. A single line is skipped        |
 * | any other, or none    | each is sent apart   | it waits, and nothing is skipped                             |
 */
import type { Delivery } from "../../../telemetry/task-output.ts";
import { backoffMs } from "../../../util/base/backoff.ts";

export const LANES = ["shared", "apart", "blamed"] as const;
export type LaneName = (typeof LANES)[number];

export interface Route {
  readonly maxLines: number;
  /** Its next request must have no other log. */
  readonly isSuspect: boolean;
  /** It stays apart until then, so that a task which keeps writing invalid lines does not spoil every batch. */
  readonly apartUntil: number;
  /** The number of its own requests that have failed in a row, and the time of the last. */
  readonly failures: number;
  readonly failedAt: number;
  /** The number of those failures that were repeated although the collector had accepted other lines meanwhile. */
  readonly strikes: number;
}

export interface Attempt {
  readonly delivery: Delivery;
  /** The number of lines in the request, and whether they were all of one log. */
  readonly lines: number;
  readonly isAlone: boolean;
  /** When the collector last accepted any request. */
  readonly acceptedAt: number;
  readonly now: number;
}

/** `advance`: the lines must not be sent again. */
export type Decision = { readonly route: Route } & ({ readonly next: "advance" | "repeat" } | { readonly next: "wait"; readonly waitMs: number });

export const NORMAL_ROUTE: Route = { maxLines: 500, isSuspect: false, apartUntil: -Infinity, failures: 0, failedAt: Infinity, strikes: 0 };
const APART_MS = 60_000;
const FIRST_WAIT_MS = 5_000;
const MAX_WAIT_MS = 30_000;
const MAX_STRIKES = 5;

export function laneOf({ isSuspect, apartUntil, strikes }: Route, now: number): LaneName {
  if (strikes > 0) return "blamed";
  return isSuspect || now < apartUntil ? "apart" : "shared";
}

export function decide(route: Route, attempt: Attempt): Decision {
  const { delivery, lines, isAlone, now } = attempt;
  const maxLines = Math.min(2 * route.maxLines, NORMAL_ROUTE.maxLines);
  const settled = { ...NORMAL_ROUTE, maxLines, apartUntil: route.apartUntil };
  if (delivery.kind === "accepted" && delivery.refused === 0) return { next: "advance", route: settled };
  if (delivery.kind === "accepted" && !isAlone) return { next: "advance", route: { ...settled, isSuspect: true } };
  if (!isAlone) return { next: "repeat", route: { ...route, isSuspect: true } };
  if (delivery.kind === "failed") return waitAfter(route, attempt, delivery.isAnswered);
  if (delivery.kind === "tooLarge" && lines > 1) return { next: "repeat", route: { ...route, isSuspect: true, maxLines: lines >> 1 } };
  return { next: "advance", route: { ...settled, apartUntil: now + APART_MS } };
}

/** Only a collector that answers can be overloaded by retries, so only then does the wait grow. */
export function waitAfter(route: Route, { acceptedAt, now }: Pick<Attempt, "acceptedAt" | "now">, isAnswered: boolean): Decision {
  const strikes = Math.min(route.strikes + (acceptedAt > route.failedAt ? 1 : 0), MAX_STRIKES);
  const waitMs = backoffMs(isAnswered ? route.failures : strikes, FIRST_WAIT_MS, MAX_WAIT_MS);
  return { next: "wait", waitMs, route: { ...route, isSuspect: true, failures: route.failures + 1, failedAt: now, strikes } };
}
