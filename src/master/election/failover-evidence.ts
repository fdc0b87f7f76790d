/** Collects the inputs of `FailoverCauseTracker` from this master's heartbeats, its copy of the registry and its clock. */
import type { Election, Observation } from "../../core/election/failover-cause.ts";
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
    lastLeaderSignAt: lastLeaderSignAt(sources),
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
  const { ownHandover } = sources.report;
  const followsOwnHandover = ownHandover !== undefined && ownHandover.revision === head?.epoch?.revision;
  return {
    electedAt: sources.clock.now(),
    isFirstLeadership: head?.epoch === undefined && leaders.size === 0,
    ownHandoverAt: followsOwnHandover ? ownHandover.at : undefined,
    lastLeaderSignAt: lastLeaderSignAt(sources),
  };
}

/** The later of two times: when this process last knew a leader, and when the last batch was written (5.6). */
function lastLeaderSignAt({ clock, follower, report }: Sources): number | undefined {
  const batchWallMs = follower.tables.head?.wallMs;
  const batchAgeMs = batchWallMs === undefined ? Infinity : clock.wall() - batchWallMs;
  const latest = Math.max(report.ledAt, clock.now() - batchAgeMs);
  return latest === -Infinity ? undefined : latest;
}
