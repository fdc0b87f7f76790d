/** I49 to I51: the masters report a host that is down, and never blame a host for their own faults. */
import type { Evidence } from "../evidence.ts";
import { type CheckOptions, PRODUCTION, Tally, type Verdict } from "../verdict.ts";
import { Periods } from "./periods.ts";
import { checkRule, DETECTION_MS, HostTimeline } from "./timeline.ts";

/** A host that only cannot receive is not silent while its agent sends updates. */
const ONE_WAY_DETECTION_MS = 10_000;
/** An agent tries its disk again within this time (8.17). */
const DISK_CHECK_MS = 3_000;
/** A verdict rests on connection attempts of about this age. */
const PROBE_MS = 1_500;
/** This is below the shortest ping timeout of the simulation, so the handover precedes any verdict of unreachability. */
const HANDOVER_DEADLINE_MS = 15_000;
/** The time to suspect a host, probe it, and wait 5 s before the handover. */
const LASTING_CUT_MARGIN_MS = 12_000;

export function hostDetection(evidence: Evidence, options: CheckOptions): readonly Verdict[] {
  const timeline = new HostTimeline(evidence);
  const { unreachableAfterMs } = { ...PRODUCTION, ...options.policy };
  return [reports(timeline, unreachableAfterMs), falseSuspicions(evidence, timeline), handovers(timeline, unreachableAfterMs)];
}

/** I49. Tested: periods in which a host was down, overdue or healthy. */
function reports(timeline: HostTimeline, pingTimeoutMs: number): Verdict {
  const tally = new Tally("I49");
  for (const host of timeline.hosts) {
    const suspected = timeline.suspected(host);
    const registered = timeline.registered(host);
    const lost = timeline.down(host).and(registered);
    const down = timeline.due(lost.without(timeline.canSend(host)), DETECTION_MS).or(timeline.due(lost, ONE_WAY_DETECTION_MS));
    checkRule(tally, { during: down, must: suspected }, `${host} is down, but not reported`);
    // The leader looks for overdue agents five times in each ping timeout.
    const overdue = timeline.due(registered.without(timeline.agentRunning(host)), 1.2 * pingTimeoutMs + DETECTION_MS);
    checkRule(tally, { during: overdue, must: suspected }, `${host} has exceeded the ping timeout, but is not reported`);
    checkReturns(tally, timeline, host);
  }
  return tally.verdict();
}

/** After the repair of a disk, the deadline begins with the agent's next write to it. */
function checkReturns(tally: Tally, timeline: HostTimeline, host: string): void {
  const suspected = timeline.suspected(host);
  const healthy = timeline.healthy(host);
  const unchecked = new Periods(timeline.diskFailed(host).all.map(([, repairedAt]) => [repairedAt, repairedAt + DISK_CHECK_MS]));
  const during = timeline.due(healthy.without(unchecked), DETECTION_MS);
  checkRule(tally, { during, mustNot: suspected }, `${host} is healthy, but still reported`);
  const excused = timeline.due(healthy, DETECTION_MS).without(during).and(suspected);
  if (excused.all.length > 0) tally.exempted("I49: the agent has not yet checked its repaired disk");
}

/** I50. Tested: verdicts. A standby counts only in a stable cluster, because its response may otherwise not reach the leader. */
function falseSuspicions(evidence: Evidence, timeline: HostTimeline): Verdict {
  const tally = new Tally("I50");
  for (const verdict of evidence.of("hostSilent")) {
    tally.tested();
    const { master: leader, agent, delayMs = 0 } = verdict.value;
    const host = evidence.hostOf(agent);
    const witness = timeline.masters.find((master) => {
      const reached = timeline.reachedBy(master, host);
      return (master === leader ? reached.after(PROBE_MS) : timeline.due(reached, DETECTION_MS)).has(verdict.t - delayMs);
    });
    if (witness !== undefined) tally.violated(`${leader} declared ${host} silent, although ${witness} could reach it`, verdict);
  }
  return tally.verdict();
}

/** I51. Tested: periods in which a leader reached fewer agents than a standby. */
function handovers(timeline: HostTimeline, pingTimeoutMs: number): Verdict {
  const tally = new Tally("I51");
  const { hosts, masters } = timeline;
  const reaches = (master: string, count: number): Periods => {
    const agents = hosts.map((host) => timeline.reachedBy(master, host).and(timeline.agentRunning(host)).and(timeline.registered(host)));
    return Periods.atLeast(count, agents);
  };
  for (const leader of masters) {
    const behind = masters.flatMap((standby) => hosts.map((_, count) => reaches(standby, 2 * count + 1).without(reaches(leader, count + 1))));
    const during = Periods.any(behind).and(timeline.leading(leader)).and(timeline.stable);
    checkRule(tally, { during, mustNot: during.after(HANDOVER_DEADLINE_MS) }, `${leader} is cut off from most agents, but still leads`);
    const fewer = masters.flatMap((standby) => hosts.map((_, count) => reaches(standby, count + 1).without(reaches(leader, count + 1))));
    const lasting = Periods.any(fewer).and(timeline.leading(leader)).and(timeline.stable);
    const deadlineMs = pingTimeoutMs / 3 + LASTING_CUT_MARGIN_MS;
    checkRule(tally, { during: lasting, mustNot: lasting.after(deadlineMs) }, `${leader} is cut off from an agent, but still leads`);
  }
  return tally.verdict();
}
