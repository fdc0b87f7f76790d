/** A time series with its bound, drawn by uPlot. This module is loaded on demand, and must not share state with the page. */
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { markLabels } from "./mark-labels.ts";

type Series = readonly (number | null)[];

export interface ChartOptions {
  readonly format: (value: number) => string;
  /** Bytes get ticks at powers of two. A count gets whole ticks, and is drawn in steps. */
  readonly unit?: "bytes" | "count";
  /** Gives the chart a cursor, which it shares with the other charts that have one. Receives the index of the nearest time. */
  readonly onCursor?: (index: number | undefined) => void;
}

export interface ChartData {
  readonly timesMs: readonly number[];
  readonly used: Series;
  readonly bound: Series;
  /** The ends of the time axis. */
  readonly rangeMs: readonly [number, number];
  /** Numbered vertical lines, in the order of time. */
  readonly marks?: readonly { readonly at: number; readonly number: number }[];
}

export interface Chart {
  show(data: ChartData): void;
  destroy(): void;
}

const HEADROOM = 1.1;
const MINUTE_MS = 60_000;
const TICK_STEPS = {
  bytes: Array.from({ length: 50 }, (_, power) => 2 ** power),
  count: Array.from({ length: 6 }, (_, power) => [1, 2, 5].map((digit) => digit * 10 ** power)).flat(),
};
const LABEL_HEIGHT = 16;
const LABEL_PADDING = 5;

export function createChart(element: HTMLElement, { format, unit, onCursor }: ChartOptions): Chart {
  // A canvas cannot use the tokens, so the element's style carries their values in the current theme.
  const style = getComputedStyle(element);
  const text = (): string => style.color;
  const line = (): string => style.outlineColor;
  const axis = { stroke: text, grid: { stroke: () => style.borderColor, width: 1 }, ticks: { show: false }, font: `12px ${style.fontFamily}` };
  const steps = uPlot.paths.stepped!({ align: 1 });
  const size = (): { width: number; height: number } => ({ width: element.clientWidth, height: element.clientHeight });
  let shown: ChartData | undefined;
  const plot = new uPlot(
    {
      ...size(),
      ms: 1,
      padding: [LABEL_HEIGHT + 2, 28, 0, 0],
      legend: { show: false },
      cursor: {
        show: onCursor !== undefined,
        y: false,
        drag: { x: false, y: false },
        sync: onCursor && { key: "usage" },
        points: { size: 7, fill: (_plot, series) => (series === 1 ? "var(--line)" : "transparent"), stroke: () => "transparent" },
      },
      scales: {
        x: { range: () => (shown === undefined ? [null, null] : [...shown.rangeMs]) },
        y: { range: (_plot, _min, max) => [0, (max || (unit === "bytes" ? 2 ** 20 : 1)) * HEADROOM] },
      },
      axes: [
        { ...axis, space: 70, size: 24, values: (_plot, ticks, _axis, _space, stepMs) => ticks.map((ms) => timeLabel(ms, stepMs)) },
        { ...axis, space: 24, size: 68, values: (_plot, ticks) => ticks.map(format), ...(unit && { incrs: TICK_STEPS[unit] }) },
      ],
      series: [
        {},
        {
          stroke: line,
          fill: () => style.textDecorationColor,
          width: 1.5,
          points: { show: false, size: 4, fill: line, filter: ({ data }) => isolatedIndexes(data[1] as Series) },
          ...(unit === "count" && { paths: steps }),
        },
        { stroke: text, dash: [5, 5], width: 1, points: { show: false }, paths: steps },
      ],
      hooks: {
        // The marks lie below the curve, so that they do not hide a spike.
        drawAxes: [(drawn) => drawMarks(drawn, shown?.marks ?? [], style)],
        setCursor: [({ cursor }) => onCursor?.(cursor.idx ?? undefined)],
      },
    },
    [[], [], []],
    element,
  );
  const resizes = new ResizeObserver(() => element.clientWidth > 0 && plot.setSize(size()));
  resizes.observe(element);
  const redraw = (): void => plot.redraw();
  const [themes, scheme] = [new MutationObserver(redraw), matchMedia("(prefers-color-scheme: dark)")];
  themes.observe(document.documentElement, { attributeFilter: ["data-theme"] });
  scheme.addEventListener("change", redraw);
  return {
    show(data) {
      shown = data;
      plot.setData([[...data.timesMs], [...data.used], [...data.bound]]);
    },
    destroy() {
      resizes.disconnect();
      themes.disconnect();
      scheme.removeEventListener("change", redraw);
      plot.destroy();
    },
  };
}

/** Midnight is labelled with its date. Seconds appear only if the ticks are less than a minute apart. */
function timeLabel(ms: number, stepMs: number): string {
  const date = new Date(ms);
  const clock = date.toTimeString().slice(0, 8);
  if (clock === "00:00:00") return date.toLocaleDateString("en-US", { month: "short", day: "numeric" });
  return stepMs < MINUTE_MS ? clock : clock.slice(0, 5);
}

/** A value between two gaps has no line, so it is drawn as a dot. */
function isolatedIndexes(series: Series): number[] {
  const has = (index: number): boolean => typeof series[index] === "number";
  return [...series.keys()].filter((index) => has(index) && !has(index - 1) && !has(index + 1));
}

function drawMarks(plot: uPlot, marks: NonNullable<ChartData["marks"]>, style: CSSStyleDeclaration): void {
  const { ctx } = plot;
  const [top, height] = [plot.bbox.top / uPlot.pxRatio, plot.bbox.height / uPlot.pxRatio];
  const placed = marks.map(({ at, number }) => ({ number, x: Math.round(plot.valToPos(at, "x", true) / uPlot.pxRatio) }));
  ctx.save();
  ctx.scale(uPlot.pxRatio, uPlot.pxRatio);
  ctx.font = `600 11px ${style.fontFamily}`;
  ctx.textAlign = "center";
  ctx.textBaseline = "middle";
  ctx.fillStyle = style.columnRuleColor;
  ctx.globalAlpha = 0.6;
  for (const { x } of placed) ctx.fillRect(x, top - 2, 1, height + 2);
  ctx.globalAlpha = 1;
  for (const { text, left, right } of markLabels(placed, (label) => ctx.measureText(label).width + 2 * LABEL_PADDING)) {
    ctx.fillStyle = style.columnRuleColor;
    ctx.beginPath();
    ctx.roundRect(left + 0.5, 0, right - left, LABEL_HEIGHT, 4);
    ctx.fill();
    ctx.fillStyle = style.backgroundColor;
    ctx.fillText(text, (left + right + 1) / 2, LABEL_HEIGHT / 2 + 1);
  }
  ctx.restore();
}
