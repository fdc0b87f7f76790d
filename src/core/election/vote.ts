/**
 * May this master depose a candidate that it accuses (2.10)? Every heartbeat carries its sender's verdicts, so the vote needs no round
 * of its own. Here m2 accuses m1:
 *
 *   m2  this master   m1 is silent   \
 *   m3                m1 is silent    >  two of three voters accuse m1, so m2 may depose it
 *   m4                m1 is alive    /
 *
 * The *voters* are this master, and the other candidates apart from the accused:
 *
 *   the other candidate                       it
 *   is dead                                   is no voter
 *   has sent no recent heartbeat              is a voter that has not voted, because it may well hear the accused
 *   says that it never heard the accused      is no voter
 *   otherwise                                 votes with its latest verdict
 *
 * An *objection* is a vote of `alive`. The first row that applies decides, and only the last one forbids the deposal:
 *
 *   the accused is dead, and no voter objects                                       dead
 *   it has been dead for 50 ms, and no objection is newer than its death            deadAfterWait
 *   more than half of the voters accuse it                                          majority
 *   otherwise                                                                       noMajority
 */
import { isAccusation, type VerdictKind } from "./verdict.ts";

export type VoteResult = "dead" | "deadAfterWait" | "majority" | "noMajority";

/** A candidate other than this master and the accused. */
export interface OtherCandidate {
  /** By this master's verdict. */
  readonly isDead: boolean;
  /** When its latest heartbeat arrived. Undefined if that did not have its current key. */
  readonly heartbeatAt: number | undefined;
  /** For how long it has rested since then, with this master's consent (2.24). */
  readonly restedMs?: number | undefined;
  /** That heartbeat's verdict on the accused. */
  readonly verdict: VerdictKind | undefined;
}

export interface Vote {
  /** Undefined if the voter has not voted. */
  readonly verdict: VerdictKind | undefined;
  readonly at: number;
}

export interface Ballot {
  /** Since when this master has known that the accused is dead. Undefined if it is only silent or stuck. */
  readonly deadSince: number | undefined;
  /** One for each voter other than this master. */
  readonly votes: readonly Vote[];
  /** The time that an objecting voter has to repeat its objection. */
  readonly contradictionMs: number;
}

/** A heartbeat is recent for `silenceMs`, beyond its sender's rest. */
export function votesOf(others: readonly OtherCandidate[], silenceMs: number, now: number): Vote[] {
  const votes: Vote[] = [];
  for (const { isDead, heartbeatAt, restedMs = 0, verdict } of others) {
    if (isDead) continue;
    if (heartbeatAt === undefined || now - heartbeatAt >= restedMs + silenceMs) votes.push({ verdict: undefined, at: now });
    else if (verdict !== "neverHeard") votes.push({ verdict, at: heartbeatAt });
  }
  return votes;
}

export function countVotes({ deadSince, votes, contradictionMs }: Ballot, now: number): VoteResult {
  if (deadSince !== undefined) {
    const objections = votes.filter(({ verdict }) => verdict === "alive");
    if (objections.length === 0) return "dead";
    const hasWaited = now >= deadSince + contradictionMs;
    if (hasWaited && objections.every(({ at }) => at <= deadSince)) return "deadAfterWait";
  }
  // This master is one more voter, and it accuses.
  const voters = votes.length + 1;
  const accusers = votes.filter(({ verdict }) => isAccusation(verdict)).length + 1;
  return accusers > voters / 2 ? "majority" : "noMajority";
}
