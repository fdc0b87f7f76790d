/** A drill on one time axis, with a lane for the fault, one for the leadership, and one for each URL. */
import type { ComponentChildren, JSX } from "preact";
import type { Interval, Timeline, UrlReport } from "../../../core/model/drill-application.ts";
import { formatDuration, formatMeasured, formatNumber } from "../../format.ts";
import { ticksOf } from "../leadership/failovers.ts";
import { type Span, faultSpans, leaderSpans, urlSpans } from "./spans.ts";

interface DrillTimelineProps {
  readonly timeline: Timeline;
  readonly urls: readonly UrlReport[];
}

export function DrillTimeline({ timeline, urls }: DrillTimelineProps): JSX.Element {
  const endMs = Math.max(1, timeline.end_ms);
  const { ticks } = ticksOf(0, endMs, 0);
  const percent = (ms: number): number => (100 * Math.min(Math.max(ms, 0), endMs)) / endMs;
  const place = ({ from_ms, to_ms }: Interval): { left: string; width: string } => ({
    left: `${percent(from_ms)}%`,
    width: `${percent(to_ms) - percent(from_ms)}%`,
  });

  const lane = (name: string, summary: ComponentChildren, spans: readonly Span[]): JSX.Element => (
    <div class="drill-lane" role="group" aria-label={name}>
      <div class="drill-lane-name">
        <strong>{name}</strong>
        <small>{summary}</small>
      </div>
      <div class="drill-track">
        {ticks.map((tick) => (
          <i class="gridline" style={{ left: `${percent(tick)}%` }} />
        ))}
        {spans.map((span) => (
          <span
            class={`drill-span drill-${span.kind}`}
            style={place(span)}
            role="img"
            aria-label={span.title}
            title={span.title}
          >
            {span.label !== undefined && <span>{span.label}</span>}
          </span>
        ))}
      </div>
    </div>
  );

  const leadership = leaderSpans(timeline);
  return (
    <div class="timeline drill-timeline" role="group" aria-label="Timeline of the drill">
      {lane("Fault", describeFaults(timeline), faultSpans(timeline))}
      {lane("Leader", describeLeadership(leadership), leadership)}
      {urls.map((url) =>
        lane(
          url.address === undefined ? url.url : `${url.url} at ${url.address}`,
          describeRequests(url),
          urlSpans(url, endMs),
        ),
      )}
      <div class="drill-lane" aria-hidden="true">
        <div />
        <div class="axis">
          {ticks.map((tick) => (
            <small style={{ left: `${percent(tick)}%` }}>{formatDuration(tick)}</small>
          ))}
        </div>
      </div>
      <small class="legend">
        <span>
          <i class="drill-fault" />
          Fault
        </span>
        <span>
          <i class="drill-recovery" />
          Recovery
        </span>
        <span>
          <i class="drill-leader" />
          Leading
        </span>
        {urls.length > 0 && (
          <span>
            <i class="drill-requests" />
            Requests answered
          </span>
        )}
        <span>
          <i class="drill-outage" />
          {urls.length > 0 ? "No leader, or failed requests" : "No leader"}
        </span>
      </small>
    </div>
  );
}

function describeFaults({ faults }: Timeline): string {
  if (faults.length === 0) return "none";
  return `${faults.length === 1 ? "" : "the first "}at ${formatMeasured(faults[0]!.fault_ms)}`;
}

function describeLeadership(spans: readonly Span[]): string {
  if (spans.length === 0) return "not recorded";
  const gapsMs = spans.flatMap(({ kind, from_ms, to_ms }) =>
    kind === "outage" ? [to_ms - from_ms] : [],
  );
  return gapsMs.length === 0 ? "no gap" : `longest gap ${formatMeasured(Math.max(...gapsMs))}`;
}

function describeRequests({
  sent,
  failed,
  longest_outage_ms,
  recovered,
  unmeasured_ms,
  judged,
}: UrlReport): string {
  return [
    `${formatNumber(failed)} of ${formatNumber(sent)} requests failed`,
    ...(failed > 0 ? [`longest outage ${formatMeasured(longest_outage_ms)}`] : []),
    ...(judged
      ? [
          `${formatNumber(judged.failed)} of ${formatNumber(judged.sent)} without the time in which its host was down`,
        ]
      : []),
    ...(recovered ? [] : ["still failing at the end"]),
    ...(unmeasured_ms > 0 ? [`${formatMeasured(unmeasured_ms)} not measured`] : []),
  ].join(", ");
}
