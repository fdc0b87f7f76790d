/** I52: discovery drops the instances of a silent host, lists them again when it returns, and is never emptied by silence. */
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { instancesOf, type InstanceTimeline } from "./instances.ts";
import { Periods } from "./periods.ts";
import { checkRule, FAILOVER_MS, HostTimeline } from "./timeline.ts";

/** Discovery is sampled, so it is recorded a little after the report that changed it. I49 bounds the time until that report. */
const LAG_MS = 200;

/** Tested: periods in which an instance had to be listed, or must not be. */
export function discovery(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I52");
  const timeline = new HostTimeline(evidence);
  const takeovers = takeoverPeriods(evidence, timeline);
  for (const service of new Set(evidence.of("serviceDiscovery").map(({ value }) => value.service))) {
    const instances = instancesOf(evidence, service);
    const hasAlternative = Periods.any(
      instances.map(({ host, listed }) => listed.without(timeline.suspected(host).without(timeline.diskReported(host)))),
    );
    for (const instance of instances) {
      const { task, host, listed, event } = instance;
      const suspected = timeline.suspected(host);
      const ready = readyPeriod(instance);
      const successors = instances.filter((other) => other !== instance && other.index === instance.index);
      const hasSuccessor = Periods.any(
        successors.map((other) => other.listed.without(timeline.suspected(other.host)).without(timeline.diskReported(other.host))),
      );
      const diskReported = timeline.diskReported(host);
      const silent = suspected.without(diskReported).and(hasAlternative).or(diskReported.and(hasSuccessor)).and(timeline.episodes);
      const dropped = silent.without(takeovers).after(LAG_MS);
      checkRule(tally, { during: dropped, mustNot: listed }, `${task} is listed, although ${host} is silent`, event);
      if (silent.after(LAG_MS).without(dropped).and(listed).all.length > 0) tally.exempted("I52: a new term does not serve discovery yet");
      const responding = timeline.due(ready.without(suspected), LAG_MS);
      checkRule(tally, { during: responding, must: listed }, `${task} is not listed, although ${host} responds`, event);
      const lastResort = timeline.due(ready.and(suspected).without(hasAlternative), LAG_MS);
      checkRule(tally, { during: lastResort, must: listed }, `${task} is not listed, although ${service} has no responding instance`, event);
    }
  }
  return [tally.verdict()];
}

/**
 * A new term gets reports of hosts before it serves discovery. In a stable cluster, it must serve within the time of a failover.
 * Its first sample is always recorded.
 */
function takeoverPeriods(evidence: Evidence, { stable }: HostTimeline): Periods {
  const samples = evidence.of("serviceDiscovery");
  const terms = evidence.of("frameworkTerm").filter(({ value }) => value.framework === "services");
  return Periods.any(
    terms.map(({ t, seq }) => {
      const overdue = stable.and(Periods.between(t + FAILOVER_MS, Infinity));
      return Periods.between(t, samples.find((sample) => sample.seq > seq)?.t ?? t).without(overdue);
    }),
  );
}

/** An instance is ready from its first listing until the framework decides to stop it, or learns of its loss. */
function readyPeriod({ listed, live, stop }: InstanceTimeline): Periods {
  return Periods.between(listed.all[0]?.[0] ?? Infinity, Math.min(stop?.t ?? Infinity, live.all[0]?.[1] ?? 0));
}
