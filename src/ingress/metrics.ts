/** Reports the ingress's metrics. */
import { systemClock } from "../util/async/clock.ts";
import { inTurns } from "../util/async/in-turns.ts";
import type { Gauge, Instruments, Report } from "../telemetry/metrics/instruments.ts";
import type { Ingress } from "./ingress.ts";
import type { ServiceTraffic } from "./traffic.ts";

const STATUSES = ["1xx", "2xx", "3xx", "4xx", "5xx"] as const;
/** The metrics of one collection share a reading. */
const CACHE_MS = 1_000;
const TURN_MS = 5;

export function observeIngress(instruments: Instruments, ingress: Ingress): void {
  let reading: ReturnType<Ingress["traffic"]>;
  let readAt = -Infinity;
  function perService<K extends string>(gauge: Gauge<K>, read: (report: Report<K>, service: string, traffic: ServiceTraffic) => void): void {
    gauge.observe(async (report) => {
      if (performance.now() - readAt > CACHE_MS) [reading, readAt] = [ingress.traffic(), performance.now()];
      await inTurns(systemClock, TURN_MS, await reading, ([service, traffic]) => read(report, service, traffic));
    });
  }
  perService(instruments.ingressRequests, (report, service, { stot }) => report(stot, { service }));
  perService(instruments.ingressActive, (report, service, { scur }) => report(scur, { service }));
  perService(instruments.ingressResponseTime, (report, service, { rtime }) => report(rtime / 1_000, { service }));
  perService(instruments.ingressRetries, (report, service, { wretr, wredis }) => report(wretr + wredis, { service }));
  perService(instruments.ingressErrors, (report, service, { econ, eresp }) => report(econ + eresp, { service }));
  perService(instruments.ingressResponses, (report, service, traffic) => {
    for (const status of STATUSES) {
      const count = traffic[`hrsp_${status}`];
      // An alert needs the series of errors before the first one.
      if (count > 0 || status === "5xx") report(count, { service, status });
    }
  });
  instruments.ingressProblems.observe((report) => report(ingress.problemCount));
}
