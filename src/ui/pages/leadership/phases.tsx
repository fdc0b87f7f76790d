/** Draws the phases of a failover. */
import type { JSX } from "preact";
import { Badge, type Tone } from "../../components/badge.tsx";
import { formatMeasured } from "../../format.ts";
import { type Phase, PHASES } from "./failovers.ts";
import "./leadership.css";

export const CAUSES: Readonly<
  Record<string, { readonly title: string; readonly tone: Tone; readonly meaning: string }>
> = {
  crash: { title: "Crash", tone: "bad", meaning: "The leader's process ended." },
  silence: {
    title: "Silence",
    tone: "bad",
    meaning: "A majority of the masters stopped hearing from the leader.",
  },
  stuck: {
    title: "Stuck",
    tone: "bad",
    meaning: "The leader was alive, but could not write to etcd.",
  },
  expiry: {
    title: "Lease expiry",
    tone: "warn",
    meaning: "The leader lost its lease in etcd, or left without announcing a handover.",
  },
  handover: {
    title: "Handover",
    tone: "info",
    meaning: "The leader stepped down, or was stopped.",
  },
  bootstrap: {
    title: "Start",
    tone: "neutral",
    meaning: "No master was leading when this one started.",
  },
};

export function CauseBadge({ cause }: { readonly cause: string }): JSX.Element {
  return <Badge tone={CAUSES[cause]?.tone}>{CAUSES[cause]?.title ?? cause}</Badge>;
}

const percent = (ms: number, scaleMs: number): string =>
  `${scaleMs > 0 ? (100 * ms) / scaleMs : 0}%`;

/** The phases until the agents have confirmed, in one bar. Bars with the same `scaleMs` can be compared. */
export function PhaseBar({
  phases,
  scaleMs,
}: {
  readonly phases: readonly Phase[];
  readonly scaleMs: number;
}): JSX.Element {
  const shown = phases.filter(({ id }) => id !== "launch");
  const texts = shown.map(
    ({ id, startMs, endMs }) => `${PHASES[id].title} ${formatMeasured(endMs - startMs)}`,
  );
  return (
    <div class="phase-bar" role="img" aria-label={texts.join(", ") || "Not measured"}>
      {shown.map(({ id, startMs, endMs }, index) => (
        <span
          class={`phase phase-${id}`}
          title={texts[index]}
          style={{ width: percent(endMs - startMs, scaleMs) }}
        />
      ))}
    </div>
  );
}

/** One row for each phase, on a common time axis. */
export function Waterfall({ phases }: { readonly phases: readonly Phase[] }): JSX.Element {
  const scaleMs = Math.max(0, ...phases.map(({ endMs }) => endMs));
  return (
    <ol class="waterfall" aria-label="Phases">
      {phases.map(({ id, startMs, endMs }) => (
        <li key={id}>
          <div>
            <strong>{PHASES[id].title}</strong>
            <small>{PHASES[id].meaning}</small>
          </div>
          <div class="waterfall-track">
            <span
              class={`phase phase-${id}`}
              style={{
                marginLeft: percent(startMs, scaleMs),
                width: percent(endMs - startMs, scaleMs),
              }}
            />
          </div>
          <div class="waterfall-time">
            <strong>{formatMeasured(endMs - startMs)}</strong>
            <small>at {formatMeasured(endMs)}</small>
          </div>
        </li>
      ))}
    </ol>
  );
}
