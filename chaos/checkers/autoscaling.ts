/** I77: an autoscaled service stays in its range, shrinks only after a whole delay of measured low load, and in the end fits its load. */
import type { EventOf } from "../history/event.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

type Range = EventOf<"autoscaleRange">["value"];
type Resize = EventOf<"autoscaleResize">;

/** The figures of docs/apps/autoscaling.md. They are written out, so that a change of the framework's constants is noticed. */
const SCALE_DOWN_SHARE = 0.9;
const MIN_GROWTH_LIMIT = 4;
/** The framework's clock has whole milliseconds. */
const ROUNDING_MS = 2;

/** Tested: changes of the count, takeovers, and the count at the end. */
export function autoscaling(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I77");
  for (const { value: range } of evidence.of("autoscaleRange")) {
    const { service, min, max } = range;
    for (const resize of evidence.of("autoscaleResize")) {
      tally.tested();
      const { from, to } = resize.value;
      if (to < min || to > max) tally.violated(`${service} was scaled to ${to}, outside of ${min} to ${max}`, resize);
      if (to > from + Math.max(from, MIN_GROWTH_LIMIT)) tally.violated(`${service} grew from ${from} to ${to} in one step`, resize);
      if (to < from) checkShrink(tally, evidence, range, resize);
    }
    for (const term of evidence.of("autoscaleTerm")) checkTakeover(tally, evidence, range, term);
    for (const settled of evidence.of("autoscaleSettled")) {
      tally.tested();
      const { count, demand } = settled.value;
      if (!fitsDemand(range, count, demand)) tally.violated(`${service} ends with ${count} instances for a demand of ${demand}`, settled);
    }
  }
  return [tally.verdict()];
}

/** Whether autoscaling leaves this count alone under a steady demand. */
export function fitsDemand({ min, max }: Pick<Range, "min" | "max">, count: number, demand: number): boolean {
  const needed = (share: number): number => Math.min(max, Math.max(min, Math.ceil(demand / share)));
  return needed(1) <= count && count <= needed(SCALE_DOWN_SHARE);
}

function checkShrink(tally: Tally, evidence: Evidence, { service, delayMs }: Range, resize: Resize): void {
  const { term, to } = resize.value;
  const since = resize.t - delayMs + ROUNDING_MS;
  const reviews = evidence.of("autoscaleReview").filter(({ seq, value }) => value.term === term && seq < resize.seq);
  if ((reviews[0]?.t ?? Infinity) > since) tally.violated(`${service} shrank before term ${term} had measured it for the delay`, resize, reviews[0]);
  const recent = reviews.filter(({ t }) => t > since);
  const blind = recent.findLast(({ value }) => value.missing.length > 0);
  if (blind !== undefined) tally.violated(`${service} shrank without reports of ${blind.value.missing.join(", ")}`, resize, blind);
  const busy = recent.findLast(({ value }) => value.demand / SCALE_DOWN_SHARE > to + 1e-6);
  if (busy !== undefined) tally.violated(`${service} shrank to ${to} within the delay after a demand of ${busy.value.demand}`, resize, busy);
}

/** A term loads the last count that was confirmed, or a later one whose confirmation was lost. */
function checkTakeover(tally: Tally, evidence: Evidence, { service, min }: Range, term: EventOf<"autoscaleTerm">): void {
  const confirmed = new Set(evidence.of("autoscaleResizeStored").flatMap(({ seq, value }) => (seq < term.seq ? [value.resize] : [])));
  const earlier = evidence.of("autoscaleResize").filter(({ seq }) => seq < term.seq);
  const last = earlier.findLast(({ value }) => confirmed.has(value.resize));
  // The backup of a restore may have any earlier count.
  const isRestored = evidence.of("restored").some(({ seq }) => seq > (last?.seq ?? 0) && seq < term.seq);
  const possible = last === undefined || isRestored ? [min, ...earlier.map(countOf)] : earlier.slice(earlier.indexOf(last)).map(countOf);
  tally.tested();
  if (!possible.includes(term.value.count))
    tally.violated(`${service} has ${term.value.count} instances after a takeover, instead of ${possible[0]}`, term, last);
}

function countOf({ value }: Resize): number {
  return value.to;
}
