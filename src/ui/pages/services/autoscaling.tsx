import type { JSX } from "preact";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Stat } from "../../components/page.tsx";
import { Time } from "../../components/time.tsx";
import { formatNumber, formatSignificant } from "../../format.ts";

/** The range of an autoscaled service, and its load beside each target. */
export function AutoscalingStat({
  service,
}: {
  readonly service: ServiceReport;
}): JSX.Element | null {
  const { autoscale, instances } = service.app;
  if (autoscale === undefined) return null;
  const load = service.autoscaling;
  const figure = (value: number | undefined, unit: string): string =>
    value === undefined ? "unknown" : formatSignificant(value) + unit;
  return (
    <Stat
      label="Autoscaling"
      value={`${formatNumber(autoscale.min)} to ${formatNumber(autoscale.max)}`}
    >
      {load === undefined ? (
        "Not in effect until the services framework is upgraded"
      ) : instances === 0 ? (
        "Paused while the service is suspended"
      ) : (
        <>
          {autoscale.cpuPercent !== undefined && (
            <span>
              CPU {figure(load.cpuPercent, "%")}, target {autoscale.cpuPercent}%
            </span>
          )}
          {autoscale.requestsPerSecond !== undefined && (
            <span>
              Requests {figure(load.requestsPerSecond, "/s each")},{" "}
              <span class="nowrap">target {formatNumber(autoscale.requestsPerSecond)}/s</span>
            </span>
          )}
          {load.scalesDownAt !== undefined && (
            <span>
              Scales down: <Time ms={load.scalesDownAt} />
            </span>
          )}
        </>
      )}
    </Stat>
  );
}
