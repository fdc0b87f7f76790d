import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { loadChunk } from "../data/chunks.ts";
import { useLive } from "../data/use-live.ts";
import { Failure } from "./states.tsx";
import type { Chart, ChartData, ChartOptions } from "./usage-chart.ts";

interface TimeChartProps extends ChartOptions {
  /** The text alternative. */
  readonly label: string;
  /** The chart is drawn again whenever this is another object. The other properties are read only once. */
  readonly data: ChartData;
}

/** A chart of a time series. It loads the chart library when it is first shown. */
export function TimeChart({ label, data, ...options }: TimeChartProps): JSX.Element {
  const library = useLive(() => loadChunk("usage-chart", () => import("./usage-chart.ts")), [], {
    everyMs: Infinity,
  });
  const element = useRef<HTMLDivElement>(null);
  const chart = useRef<Chart | undefined>(undefined);
  useEffect(() => {
    chart.current = library.data?.createChart(element.current!, options);
    return () => chart.current?.destroy();
  }, [library.data]);
  useEffect(() => chart.current?.show(data), [library.data, data]);
  return (
    <>
      {library.data === undefined && library.error !== undefined && (
        <Failure error={library.error} retry={library.refresh} />
      )}
      <div ref={element} class="usage-chart" role="img" aria-label={label} />
    </>
  );
}
