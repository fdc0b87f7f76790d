/** Reports each service's rates of HTTP requests and errors to the services framework. */
import {
  MIN_REPORT_INTERVAL_MS,
  pauseAfterError,
  pauseAfterResponse,
  type Reading,
  recentReadings,
  type ReportResponse,
  type ServiceRates,
  TRAFFIC_PATH,
  type TrafficReport,
} from "../core/model/usage-reports.ts";
import type { RoutingTable } from "../frameworks/routing/table.ts";
import type { ApiClient } from "../sdk/index.ts";
import { repeat } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import type { FailureLog } from "./failures/failure-log.ts";
import { HangWatch, type Period } from "./hangs.ts";
import type { Ingress } from "./ingress.ts";
import type { Column, Traffic } from "./traffic.ts";

export interface TrafficReporterOptions {
  readonly ingress: Pick<Ingress, "table" | "status" | "currentTraffic" | "instanceTotals" | "closedClients">;
  readonly failures: Pick<FailureLog, "examples">;
  readonly client: Pick<ApiClient, "call">;
  readonly clock: Clock;
  readonly onError: (error: unknown) => void;
}

interface TrafficReading extends Reading {
  readonly routed: RoutingTable["services"];
  readonly totals: Traffic["services"];
}

/** Resolves after the signal has fired. It sends nothing while no service has a route, or while HAProxy cannot be read. */
export async function reportTraffic({ ingress, failures, client, clock, onError }: TrafficReporterOptions, signal: AbortSignal): Promise<void> {
  let readings: TrafficReading[] = [];
  let pauseMs = MIN_REPORT_INTERVAL_MS;
  let counted = new Set<string>();
  const hangWatch = new HangWatch(ingress);
  await repeat(signal, clock, async () => {
    try {
      const routed: RoutingTable["services"] = ingress.table?.services ?? new Map();
      // It reads also without routes. Otherwise the old totals of a service that returns would count as new requests.
      const totals = await ingress.currentTraffic();
      if (totals === undefined) return pauseMs;
      const latest: TrafficReading = { at: clock.now(), routed, totals };
      const earlier = recentReadings(readings, latest.at);
      readings = [...earlier, latest];
      if (routed.size === 0 || earlier.length === 0) return pauseMs;
      const { host, httpPort, httpsPort } = ingress.status();
      const periods = Array.from(routed.keys(), (id) => periodOf(id, earlier, latest));
      const hangs = await hangWatch.find(periods, latest.at);
      const services = periods.map((period) => ({ ...ratesOf(period), hang: hangs.get(period.id) }));
      const body: TrafficReport = {
        host,
        httpPort,
        httpsPort,
        services: services.filter((each) => each.requestsPerSecond + each.errorsPerSecond > 0),
        instances: counted.size === 0 ? undefined : await ingress.instanceTotals(counted),
        failedRequests: counted.size === 0 ? undefined : [...counted].flatMap((id) => failures.examples(routed.get(id)?.owner ?? "", id)),
      };
      const reply = await client.call({ method: "POST", path: TRAFFIC_PATH, body, reusesConnection: true, signal });
      const response = reply.body as ReportResponse | undefined;
      counted = new Set(response?.countInstancesOf);
      pauseMs = pauseAfterResponse(response);
    } catch (error) {
      if (!signal.aborted) onError(error);
      pauseMs = pauseAfterError(error, pauseMs);
    }
    return pauseMs;
  });
}

function periodOf(id: string, earlier: readonly TrafficReading[], latest: TrafficReading): Period {
  const ownerAt = ({ routed }: TrafficReading): string | undefined => routed.get(id) && (routed.get(id)!.owner ?? "");
  // The average of a new service starts with it, and has nothing of an earlier owner of its id.
  const first = earlier.findLast((reading) => ownerAt(reading) !== ownerAt(latest)) ?? earlier[0]!;
  const added = (column: Column): number => {
    const [before, after] = [first.totals.get(id)?.[column] ?? 0, latest.totals.get(id)?.[column] ?? 0];
    // The totals of a service start from zero when it has been without routes.
    return after < before ? after : after - before;
  };
  return { id, seconds: (latest.at - first.at) / 1_000, totals: latest.totals.get(id), added };
}

function ratesOf({ id, seconds, added }: Period): ServiceRates {
  const rate = (column: Column): number => added(column) / seconds;
  // A failed request is in both counts, but a timeout on a reused connection is only in the second.
  return { id, requestsPerSecond: rate("stot"), errorsPerSecond: Math.max(rate("hrsp_5xx"), rate("econ") + rate("eresp")) };
}
