/** I83 and I84: a host with a failed disk counts as lost but obeys kills, and a stall of all disks ends nothing. */
import { followersAt } from "../copies/availability.ts";
import type { Evidence } from "../evidence.ts";
import { type CheckOptions, PRODUCTION, Tally, type Verdict } from "../verdict.ts";
import { instancesOf, type InstanceTimeline } from "./instances.ts";
import { Periods } from "./periods.ts";
import { checkRule, HostTimeline } from "./timeline.ts";

/** A write may begin 3 s after the failure, and counts as hung after 15 s. */
const REPORT_MS = 21_000;
/** A kill ends an instance within this time, which includes its grace period. */
const KILL_MS = 10_000;
/** In a small cluster, one agent becomes unreachable in this time (5.5). */
const BRAKE_MS = 61_000;
/** The effects of an earlier fault, such as the stop of an extra instance, have ended by then. */
const QUIET_BEFORE_MS = 120_000;
/** This outlasts the time in which a returned host gets no new tasks. */
const WATCHED_AFTER_MS = 20_000;

export function failedDisks(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  return [reports(evidence, { ...PRODUCTION, ...options.policy }.unreachableAfterMs), stalls(evidence)];
}

/** I83. Tested: periods in which a disk had failed. */
function reports(evidence: Evidence, pingTimeoutMs: number): Verdict {
  const tally = new Tally("I83");
  const timeline = new HostTimeline(evidence);
  const instances = evidence.of("serviceSteady").flatMap(({ value }) => instancesOf(evidence, value.service));
  const braked = new Periods(timeline.hosts.flatMap((host) => timeline.registered(host).all.map(([, to]) => [to, to + BRAKE_MS] as const)));
  for (const host of timeline.hosts) {
    const during = timeline.due(timeline.diskFailed(host).and(timeline.agentRunning(host)), REPORT_MS).and(timeline.registered(host));
    checkRule(tally, { during, must: timeline.suspected(host) }, `the disk of ${host} has failed, but the host is not reported`);
    const others = timeline.hosts.filter((other) => other !== host);
    const alone = others.reduce((all, other) => all.and(timeline.healthy(other)), timeline.diskFailed(host));
    const overdue = timeline.due(alone, REPORT_MS + pingTimeoutMs).without(braked);
    checkRule(tally, { during: overdue, mustNot: timeline.registered(host) }, `the disk of ${host} has failed, but its agent is not unreachable`);
    for (const { task, event } of instances.filter((each) => each.host === host && during.has(each.launchedAt))) {
      tally.violated(`${task} was launched on ${host}, whose disk has failed`, event);
    }
  }
  for (const { value } of evidence.of("serviceSteady")) checkKills(tally, timeline, instancesOf(evidence, value.service), value.isSingleton === true);
  return tally.verdict();
}

/** An agent that answers obeys kills although its disk has failed (8.23). So the replacement for a singleton can wait for the old instance. */
function checkKills(tally: Tally, timeline: HostTimeline, all: readonly InstanceTimeline[], isSingleton: boolean): void {
  for (const { task, host, index, killedAt, running, event } of all) {
    const obeying = timeline.due(timeline.diskFailed(host).and(timeline.answering(host)), REPORT_MS);
    const overdue = obeying.and(Periods.between(killedAt, Infinity)).after(KILL_MS);
    checkRule(tally, { during: overdue, mustNot: running }, `${task} outlives its kill, although ${host} answers`, event);
    if (!isSingleton) continue;
    for (const other of all.filter((each) => each.index === index && each.task !== task && each.host !== host)) {
      if (!obeying.after(KILL_MS).has(other.launchedAt)) continue;
      tally.tested();
      if (running.has(other.launchedAt)) tally.violated(`${other.task} was launched beside ${task}, although ${host} answers`, event, other.event);
    }
  }
}

/** I84. Tested: stalls that met no other fault. */
function stalls(evidence: Evidence): Verdict {
  const tally = new Tally("I84");
  const { all } = evidence.faults;
  for (const { from, to, event } of new Map(all.filter(({ name }) => name === "stallDisks").map((stall) => [stall.event, stall])).values()) {
    const others = all.filter((other) => other.event !== event && other.to > from - QUIET_BEFORE_MS);
    const watched = Periods.between(from, Math.min(to + WATCHED_AFTER_MS, ...others.map((other) => other.from)));
    if (!watched.has(to)) continue;
    tally.tested();
    for (const { task, launchedAt, running } of evidence.of("serviceSteady").flatMap(({ value }) => instancesOf(evidence, value.service))) {
      if (watched.has(launchedAt)) tally.violated(`${task} was launched because of a stall of all disks`, event);
      if (running.all.some(([, endedAt]) => watched.has(endedAt))) tally.violated(`${task} ended because of a stall of all disks`, event);
    }
    for (const expiry of evidence.of("leaseExpired").filter(({ t, value }) => watched.has(t) && hadCopy(evidence, value.task, from))) {
      tally.violated(`the lease of ${expiry.value.task} ended during a stall of all disks`, event, expiry);
    }
  }
  return tally.verdict();
}

/** Whether the instance was meant to run on, and a task on its copy was renewing its lease when the stall began (I73). */
function hadCopy(evidence: Evidence, task: string, time: number): boolean {
  const instruction = evidence.of("copyTask").find(({ value }) => value.task === task)?.value.instruction;
  if (instruction?.action !== "write" || evidence.of("instanceStopping").some(({ value }) => value.task === task)) return false;
  return followersAt(evidence, instruction.lineage, time, time).length > 0;
}
