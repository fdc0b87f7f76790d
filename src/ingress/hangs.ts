/**
 * Finds the services that leave most requests unanswered while clients give up. Each step costs more than the one before it, so it runs
 * only if that one has found something:
 *
 *     | step                      | rules out                                                            |
 *     | ------------------------- | -------------------------------------------------------------------- |
 *     | the totals of the service | a service whose requests end                                         |
 *     | the outcomes of instances | streams and WebSockets, which the totals count only when they end    |
 *     | the clients that are gone | long polls, whose clients still wait                                 |
 */
import {
  addOutcomes,
  type Hang,
  type InstanceTotals,
  NO_OUTCOMES,
  type Outcomes,
  outcomesBetween,
  type Reading,
  recentReadings,
  unansweredOf,
} from "../core/model/usage-reports.ts";
import type { Ingress } from "./ingress.ts";
import type { Column, ServiceTraffic } from "./traffic.ts";

/** The recent traffic of one service. */
export interface Period {
  readonly id: string;
  readonly seconds: number;
  /** At its end. */
  readonly totals: ServiceTraffic | undefined;
  /** The growth of a counter. */
  readonly added: (column: Column) => number;
}

type Source = Pick<Ingress, "instanceTotals" | "closedClients">;
type InstanceReading = Reading & InstanceTotals;

export class HangWatch {
  readonly #ingress: Source;
  /** By the id of each service that has passed the first step. */
  #readings: ReadonlyMap<string, readonly InstanceReading[]> = new Map();

  constructor(ingress: Source) {
    this.#ingress = ingress;
  }

  /** Call it for each report. Returns the hangs by service id. */
  async find(periods: readonly Period[], now: number): Promise<Map<string, Hang>> {
    const readings = new Map<string, InstanceReading[]>();
    const hangs = new Map<string, Hang>();
    let closedClients: ReadonlyMap<string, number> | undefined;
    for (const { id, seconds, totals, added } of periods.filter(mayHang)) {
      const latest = await this.#ingress.instanceTotals(new Set([id]));
      if (latest === undefined) continue;
      const earlier = recentReadings(this.#readings.get(id) ?? [], now);
      readings.set(id, [...earlier, { ...latest, at: now }]);
      const outcomes = outcomesSince(earlier[0] ?? latest, latest);
      const share = Math.min(1, unansweredOf(outcomes) / Math.max(1, outcomes.attempts));
      if (share <= 0.5) continue;
      const unanswered = share * added("stot");
      // HAProxy counts the clients that cancel over HTTP/2. The others include those of earlier periods.
      closedClients ??= await this.#ingress.closedClients();
      if (added("cli_abrt") + (closedClients.get(id) ?? 0) < unanswered / 2) continue;
      const hasAnswered = totals!.hrsp_2xx + totals!.hrsp_3xx > 0 || latest.totals.some((each) => each.outcomes.responses > 0);
      hangs.set(id, { unansweredPerSecond: unanswered / seconds, hasAnswered });
    }
    this.#readings = readings;
    return hangs;
  }
}

/** It ignores `hrsp_4xx`, in which HAProxy 3 counts the cancelled requests of a backend. */
function mayHang({ totals, added }: Period): boolean {
  const ended = added("hrsp_2xx") + added("hrsp_3xx") + added("hrsp_5xx");
  return ended < added("stot") / 2 && totals!.scur + added("cli_abrt") > 0;
}

/** A new instance counts from zero, and so do all after a reload. */
function outcomesSince(first: InstanceTotals, latest: InstanceTotals): Outcomes {
  const before = new Map(first.epoch === latest.epoch ? first.totals.map(({ id, outcomes }) => [id, outcomes]) : []);
  return latest.totals.reduce((sum, { id, outcomes }) => addOutcomes(sum, outcomesBetween(before.get(id) ?? NO_OUTCOMES, outcomes)), NO_OUTCOMES);
}
