/** Draws the failover times of the benchmark `scale` by cluster size, as an SVG image with logarithmic axes. */
import type { Machine } from "./machine.ts";

/** The object that `--json` writes. */
export interface Report extends Readonly<Record<string, unknown>> {
  readonly machine: Machine;
}

/** Curves can coincide, so one is dashed. Each colour has a contrast of at least 3:1 on both backgrounds. */
const SERIES = [
  { key: "crash_reported_ms", label: "a task's crash is reported", color: "#2f7de1", dashes: "none" },
  { key: "kill_done_ms", label: "a kill is done", color: "#159a78", dashes: "4 5" },
  { key: "replacement_runs_ms", label: "a replacement runs", color: "#d9690f", dashes: "none" },
  { key: "confirmed_ms", label: "all agents are confirmed", color: "#9668d9", dashes: "none" },
] as const;

type Run = Readonly<Record<"agents" | (typeof SERIES)[number]["key"], number>>;
type Scale = (value: number) => number;

const TITLE = "Failover time by cluster size";
const PLOT = { left: 72, right: 470, top: 84, bottom: 316 };
const LABEL_HEIGHT = 18;
/** The image has its own background, because a page's theme may differ from the browser's. */
const STYLE = `<style>
text { fill: #1f2328 } .note { fill: #59636e; font-size: 12px } rect { fill: #fff } rect, line { stroke: #dde2e8 }
@media (prefers-color-scheme: dark) { text { fill: #f0f6fc } .note { fill: #9198a1 } rect { fill: #0d1117 } rect, line { stroke: #30363d } }
</style>`;

/** Throws unless the report has at least two sizes, and the times of the part `crash` for each. */
export function failoverChart(report: Report, isSecured: boolean = false): string {
  const runName = isSecured ? /^scale_secured(_\d+)?$/ : /^scale(_\d+)?$/;
  const runs = Object.entries(report).flatMap(([name, run]) => (runName.test(name) ? [run as Run] : []));
  const times = runs.flatMap((run) => SERIES.map(({ key }) => run[key]));
  if (runs.length < 2 || !times.every((ms) => ms > 0)) throw new Error("the chart needs the part crash of scale, at two or more sizes");
  runs.sort((a, b) => a.agents - b.agents);
  const ticks = ticksAround(Math.min(...times), Math.max(...times));
  const x = logScale(runs[0]!.agents, runs.at(-1)!.agents, PLOT.left, PLOT.right);
  const y = logScale(ticks[0]!, ticks.at(-1)!, PLOT.bottom, PLOT.top);
  const subtitle = `From SIGKILL of the leader, with the whole cluster on ${report.machine.cores} cores. Both axes are logarithmic.`;
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" width="740" height="376" viewBox="0 0 740 376" role="img" font-family="system-ui, sans-serif" font-size="13">',
    `<title>${TITLE}</title>`,
    `<desc>${subtitle} ${runs.map(describe).join(" ")}</desc>`,
    STYLE,
    '<rect x="0.5" y="0.5" width="739" height="375" rx="8"/>',
    `<text x="24" y="34" font-size="16" font-weight="600">${TITLE}</text>`,
    `<text x="24" y="54" class="note">${subtitle}</text>`,
    ...ticks.map((ms) => `<line x1="${PLOT.left}" x2="${PLOT.right}" y1="${y(ms)}" y2="${y(ms)}"/>`),
    ...ticks.map((ms) => axisLabel(PLOT.left - 12, y(ms) + 4, "end", seconds(ms))),
    ...runs.map(({ agents }) => axisLabel(x(agents), PLOT.bottom + 22, "middle", agents.toLocaleString("en-US"))),
    axisLabel(
      (PLOT.left + PLOT.right) / 2,
      PLOT.bottom + 43,
      "middle",
      `simulated agents${isSecured ? " with TLS" : ""}, each with ten service instances`,
    ),
    ...curves(runs, x, y),
    ...curveLabels(runs.at(-1)!, y),
    "</svg>\n",
  ].join("\n");
}

function* curves(runs: readonly Run[], x: Scale, y: Scale): Generator<string> {
  for (const { key, color, dashes } of SERIES) {
    const points = runs.map((run) => `${x(run.agents)},${y(run[key])}`).join(" ");
    yield `<polyline points="${points}" fill="none" stroke="${color}" stroke-width="2" stroke-dasharray="${dashes}"/>`;
    for (const run of runs) yield `<circle cx="${x(run.agents)}" cy="${y(run[key])}" r="3.5" fill="${color}"/>`;
  }
}

/** Each label is beside the end of its curve, or lower if it would overlap the previous label. */
function* curveLabels(largest: Run, y: Scale): Generator<string> {
  let labelY = 0;
  for (const { key, label, color } of SERIES.toSorted((a, b) => largest[b.key] - largest[a.key])) {
    labelY = Math.max(y(largest[key]), labelY + LABEL_HEIGHT);
    yield `<path d="M${PLOT.right + 7} ${y(largest[key])} L${PLOT.right + 22} ${labelY}" stroke="${color}"/>`;
    yield `<text x="${PLOT.right + 27}" y="${labelY + 4}"><tspan fill="${color}" font-weight="700">${seconds(largest[key])}</tspan> ${label}</text>`;
  }
}

function axisLabel(x: number, y: number, anchor: "middle" | "end", text: string): string {
  return `<text x="${x}" y="${y}" class="note" text-anchor="${anchor}">${text}</text>`;
}

function describe(run: Run): string {
  return `With ${run.agents.toLocaleString("en-US")} agents, ${SERIES.map(({ key, label }) => `${label} after ${seconds(run[key])}`).join(", ")}.`;
}

/** Returns the part of 1, 3, 10, 30 and so on that encloses both times. */
function ticksAround(minMs: number, maxMs: number): number[] {
  const ticks = Array.from({ length: 8 }, (_, power) => [10 ** power, 3 * 10 ** power]).flat();
  const first = ticks.findLastIndex((ms) => ms <= minMs);
  return ticks.slice(first, ticks.findIndex((ms) => ms > maxMs) + 1);
}

function logScale(min: number, max: number, fromPixel: number, toPixel: number): Scale {
  return (value) => Math.round(fromPixel + ((toPixel - fromPixel) * Math.log(value / min)) / Math.log(max / min));
}

function seconds(ms: number): string {
  return `${Number((ms / 1_000).toPrecision(2))} s`;
}
