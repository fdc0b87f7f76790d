/** One lane for each master, with a bar while it led and a marker where it took over. */
import type { JSX } from "preact";
import { now } from "../../components/time.tsx";
import { formatClock, formatDuration, formatTime } from "../../format.ts";
import { type Leadership, termsOf, ticksOf } from "./failovers.ts";
import type { Master } from "./masters.tsx";
import { CAUSES } from "./phases.tsx";
import { useFailoverLink } from "./use-failover-link.ts";

interface TimelineProps {
  /** Newest first. */
  readonly history: readonly Leadership[];
  readonly masters: readonly Master[];
  /** How far back it reaches. Default: to the oldest term. */
  readonly spanMs?: number | undefined;
  readonly selected?: number | undefined;
}

const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];
const SPAN_MIN_MS = 10_000;

export function Timeline({ history, masters, spanMs, selected }: TimelineProps): JSX.Element {
  const linkTo = useFailoverLink();
  const hasLeader = masters.some(({ role }) => role === "leader");
  const all = termsOf(history, now.value, hasLeader);
  const endMs = all.at(-1)?.endMs ?? now.value;
  const startMs = endMs - (spanMs ?? Math.max(SPAN_MIN_MS, endMs - (all[0]?.startMs ?? endMs)));
  const terms = all.filter((term) => term.endMs >= startMs);
  const position = (ms: number): number =>
    (100 * (Math.max(ms, startMs) - startMs)) / (endMs - startMs);
  const names = [
    ...new Set([
      ...masters.map(({ name }) => name),
      ...terms.map(({ leadership }) => leadership.master),
    ]),
  ].sort();
  const { ticks, stepMs } = ticksOf(
    startMs,
    endMs,
    -new Date(endMs).getTimezoneOffset() * MINUTE_MS,
  );
  const tickText = (ms: number): string =>
    stepMs >= DAY_MS
      ? formatTime(ms).slice(5, 10)
      : formatClock(ms).slice(0, stepMs >= MINUTE_MS ? 5 : 8);

  return (
    <div class="timeline">
      {names.map((name) => (
        <div class="lane" key={name} role="group" aria-label={`Lane of ${name}`}>
          <div class="lane-name">
            <strong class="truncate" title={name}>
              {name}
            </strong>
            <small>{masters.find((master) => master.name === name)?.role ?? "not running"}</small>
          </div>
          <div class="lane-track">
            {ticks.map((tick) => (
              <i class="gridline" style={{ left: `${position(tick)}%` }} />
            ))}
            {terms
              .filter(({ leadership }) => leadership.master === name)
              .map(({ leadership: { number, cause }, ...term }) => {
                const title = `${CAUSES[cause]?.title ?? cause}: ${name} took over at ${formatTime(term.startMs)}`;
                return (
                  <div
                    key={number}
                    class={`term term-${term.end}`}
                    style={{
                      left: `${position(term.startMs)}%`,
                      right: `${100 - position(term.endMs)}%`,
                    }}
                  >
                    <span
                      class="term-bar"
                      title={
                        term.end === "unknown"
                          ? "The end of this term is not known"
                          : `Led for ${formatDuration(term.endMs - term.startMs)}`
                      }
                    />
                    {term.startMs >= startMs && (
                      <a
                        class={`marker tone-${CAUSES[cause]?.tone ?? "neutral"}`}
                        href={linkTo(number)}
                        title={title}
                        aria-current={number === selected ? "true" : undefined}
                      />
                    )}
                  </div>
                );
              })}
          </div>
        </div>
      ))}
      <div class="lane" aria-hidden="true">
        <div />
        <div class="axis">
          {ticks.map((tick) => (
            <small style={{ left: `${position(tick)}%` }}>{tickText(tick)}</small>
          ))}
        </div>
      </div>
      <small class="legend">
        <span class="legend-term">Leading</span>
        <span class="legend-marker tone-bad">Fault</span>
        <span class="legend-marker tone-info">Handover</span>
        <span class="legend-marker tone-neutral">Start</span>
      </small>
    </div>
  );
}
