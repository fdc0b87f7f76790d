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
  const target = (
    title: string,
    name: "cpuPercent" | "requestsPerSecond",
    unit: string,
  ): JSX.Element | false => {
    const [wanted, measured] = [autoscale[name], load?.[name]];
    return (
      wanted !== undefined && (
        <span>
          {title} {measured === undefined ? "unknown" : formatSignificant(measured) + unit}, target{" "}
          {formatNumber(wanted) + unit}
        </span>
      )
    );
  };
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
          {target("CPU", "cpuPercent", "%")}
          {target("Requests", "requestsPerSecond", "/s")}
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
