/** Collects the inputs of `FailoverCauseTracker` and `findGapStart` from this master's heartbeats, its copy of the registry and its clock. */
import type { Election, Observation } from "../../core/election/failover-cause.ts";
import type { GapEvidence } from "../../core/election/gap-start.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { Follower } from "../standby/follower.ts";
import type { KnownCandidate, Watchtower } from "./watchtower.ts";

interface Sources {
  readonly watchtower: Watchtower;
  readonly follower: Follower;
  readonly report: MasterReport;
  readonly clock: Clock;
}

export function describeQueue(sources: Sources, first: KnownCandidate | undefined, deposable: ReadonlySet<string>): Observation<KnownCandidate> {
  const { watchtower, report, clock } = sources;
  return {
    now: clock.now(),
    first,
    evidenceOn: (candidate) => {
      const hasSentHeartbeat = watchtower.lastHeardMs(candidate.record.master) !== undefined;
      return {
        verdict: watchtower.verdictOn(candidate),
        suspectedVerdict: watchtower.suspected(candidate),
        isDeposable: deposable.has(candidate.key),
        isLastLeader: report.isLastLeader(candidate),
        isHandingOver: watchtower.handingOver().has(candidate.key),
        hasHandedOver: watchtower.hasHandedOver(candidate),
        lastContactAt: hasSentHeartbeat ? watchtower.firstSign(candidate) : undefined,
      };
    },
  };
}

/** Call it at the moment of the election. */
export function describeElection(sources: Sources): Election {
  const { head, leaders } = sources.follower.tables;
  const { handedOverRevision } = sources.report;
  return {
    electedAt: sources.clock.now(),
    isFirstLeadership: head?.epoch === undefined && leaders.size === 0,
    followsOwnHandover: handedOverRevision !== undefined && handedOverRevision === head?.epoch?.revision,
  };
}

export function describeGap({ clock, follower, report, watchtower }: Sources, now: number, crashedAt: number | undefined): GapEvidence {
  const { head, meta, newestLeader } = follower.tables;
  const times = { now, wallMs: clock.wall(), heartbeatMs: watchtower.heartbeatMs, crashedAt };
  const headCommit = report.revisionTimes.boundsOf(follower.headModRevision, now);
  return { ...times, leader: report.lastLeader, head, headCommit, generation: meta?.generation ?? 0, newestRow: newestLeader };
}
