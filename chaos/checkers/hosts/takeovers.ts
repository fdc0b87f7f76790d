/** I87: a standby soon replaces an instance that was lost with its host, and never replaces one that works. */
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { Periods } from "./periods.ts";
import { checkRule, DETECTION_MS, HostTimeline } from "./timeline.ts";

/** Tested: periods in which the host that an active instance has named was down. */
export function hostTakeovers(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I87");
  const timeline = new HostTimeline(evidence);
  const terms = evidence.of("frameworkTerm");
  const hasLeader = timeline.episodes.without(elections(evidence));
  for (const term of terms) {
    const { framework, host } = term.value;
    if (host === undefined) continue;
    const endedAt = terms.find(({ seq, value }) => seq > term.seq && value.framework === framework)?.t ?? Infinity;
    const active = Periods.between(term.t, endedAt);
    const down = timeline.down(host).and(timeline.registered(host));
    const fault = evidence.faults.all.find(({ target, from }) => target === `framework/${framework}` && active.has(from));
    if (fault === undefined) {
      tally.tested(down.and(active).all.length);
      if (timeline.stable.has(endedAt)) tally.violated(`${term.actor} was replaced at ${Math.round(endedAt)} ms, although it worked`, term);
    } else if (fault.name === "loseInstanceHost") {
      const lost = Periods.between(fault.from, fault.to).and(down).and(hasLeader);
      checkRule(tally, { during: lost.after(DETECTION_MS), mustNot: active }, `${term.actor} was lost with ${host}, but has no successor`, term);
    }
  }
  return [tally.verdict()];
}

/** From each loss of the leader's host until the next leader. */
function elections(evidence: Evidence): Periods {
  const losses = evidence.faults.all.filter(({ name }) => name === "loseMasterHost");
  return new Periods(losses.map(({ from }) => [from, evidence.of("leads").find(({ t }) => t > from)?.t ?? Infinity]));
}
