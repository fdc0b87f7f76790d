/** I52: discovery drops the instances of a silent host, lists them again when it returns, and is never emptied by silence. */
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { instancesOf, type InstanceTimeline } from "./instances.ts";
import { type Period, Periods } from "./periods.ts";
import { checkRule, DECISION_MS, HostTimeline } from "./timeline.ts";

/** Discovery is sampled, so it is recorded a little after the report that changed it. I49 bounds the time until that report. */
const LAG_MS = 200;

/** Tested: periods in which an instance had to be listed, or must not be. */
export function discovery(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I52");
  const timeline = new HostTimeline(evidence);
  const uninterrupted = timeline.stable.without(takeovers(evidence));
  for (const service of new Set(evidence.of("serviceDiscovery").map(({ value }) => value.service))) {
    const instances = instancesOf(evidence, service);
    const hasAlternative = Periods.any(instances.map(({ host, listed }) => listed.without(timeline.suspected(host))));
    for (const instance of instances) {
      const { task, host, listed, event } = instance;
      const suspected = timeline.suspected(host);
      const ready = readyPeriods(instance, uninterrupted);
      const dropped = suspected.and(hasAlternative).and(timeline.episodes).after(LAG_MS);
      checkRule(tally, { during: dropped, mustNot: listed }, `${task} is listed, although ${host} is silent`, event);
      const responding = timeline.due(ready.without(suspected), LAG_MS);
      checkRule(tally, { during: responding, must: listed }, `${task} is not listed, although ${host} responds`, event);
      const lastResort = timeline.due(ready.and(suspected).without(hasAlternative), LAG_MS);
      checkRule(tally, { during: lastResort, must: listed }, `${task} is not listed, although ${service} has no responding instance`, event);
    }
  }
  return [tally.verdict()];
}

/** A new term loads its state, and then starts the wait before each kill again. */
function takeovers(evidence: Evidence): Periods {
  const terms = evidence.of("frameworkTerm").filter(({ value }) => value.framework === "services");
  return new Periods(terms.map(({ t }): Period => [t, t + LAG_MS]));
}

/** An instance is ready from its first listing until the framework may have decided to stop it. A failover can delay the kill. */
function readyPeriods({ listed, live }: InstanceTimeline, stable: Periods): Periods {
  const endedAt = live.all[0]?.[1] ?? 0;
  const lastStable = stable.after(DECISION_MS).and(Periods.between(0, endedAt)).all.at(-1)?.[1] ?? 0;
  // The kill also waits for the commit of the decision.
  return Periods.between(listed.all[0]?.[0] ?? Infinity, lastStable - DECISION_MS - LAG_MS);
}
