/** I29: what was healed, all of it or a core, gives everybody what fits, and rests. */
import type { Evidence } from "./evidence.ts";
import { type CheckOptions, Tally, type Verdict } from "./verdict.ts";

/** After so many doublings, the limit of a stuck leader has reached the lease. */
const MAX_STARVED_CHANGES = 4;

/** Tested: those who were asked what they still want, and times of calm. */
export function core(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  const tally = new Tally("I29");
  for (const event of evidence.of("wishes")) {
    tally.tested();
    const { of, open } = event.value;
    if (open.length > 0) tally.violated(`${of} did not get what it wants: ${open.join("; ")}`, event);
  }
  checkStarvation(tally, evidence);
  const { finalAt } = evidence;
  const calmAt = calmFrom(evidence, options);
  // A machine that stands still looks like masters that do.
  if (finalAt === undefined || calmAt >= finalAt || evidence.of("hostStall").some(({ t }) => t > calmAt)) return [tally.verdict()];
  tally.tested();
  for (const event of evidence.of("leads")) {
    if (event.t > calmAt && event.t < finalAt) tally.violated(`${event.value.master} began to lead after it should have been calm`, event);
  }
  return [tally.verdict()];
}

/** Equally starved masters stop deposing each other (2.11). A time with other faults as well is not judged. */
function checkStarvation(tally: Tally, evidence: Evidence): void {
  const { all } = evidence.faults;
  for (const { from, to, event } of all.filter(({ name }) => name === "starveMasters")) {
    if (all.some((other) => other.event !== event && other.from <= to && other.to >= from)) continue;
    tally.tested();
    const changes = evidence.of("leads").filter(({ t }) => t > from && t < to);
    if (changes.length > MAX_STARVED_CHANGES) tally.violated(`the leader changed ${changes.length} times while all masters were starved`, event);
  }
}

/** From when on what was healed has one leader and finds it, whatever stays broken beside it. */
export function calmFrom(evidence: Evidence, { calmMs = Infinity }: CheckOptions): number {
  return (evidence.phaseAt("healed") ?? Infinity) + calmMs;
}
