/**
 * This master's own verdict on another candidate (2.9, 2.11, 2.12).
 *
 *   heartbeats   |   |   |   |
 *   a hang                   +--------------- timeout ---------------> silent
 *   a crash                  +-- link closes, port refuses --> dead
 *
 * A candidate is *refused* if its link has closed, and its port has then refused a connection. It is *damped* if it has recently been
 * deposed although it was alive. Its *timeout* is the minimum silence, or four of its slow intervals if that is longer, and doubles with
 * each deposal. The first row that applies decides:
 *
 *   the candidate                                                     verdict
 *   has been replaced by a newer process, and is not damped           dead
 *   has not sent its current key in its latest heartbeat              neverHeard
 *   is refused, and is not damped                                     dead
 *   has sent nothing for its timeout                                  silent
 *   is refused, but damped                                            alive
 *   leads, and gets no answer from a store that answers this master   stuck
 *   otherwise                                                         alive
 */

export type VerdictKind = "alive" | "silent" | "dead" | "stuck" | "neverHeard";

/** Describes the process that holds a key. */
export interface PeerFacts {
  /** When its latest heartbeat arrived. */
  readonly heartbeatAt: number;
  /** The same time, or the end of a later pause of this master, which is no silence of the peer. */
  readonly silentSince: number;
  /** The 99th percentile of the intervals between its heartbeats. */
  readonly slowIntervalMs: number;
  readonly refusedAt: number | undefined;
  /** Since when it has reported that it leads, and that its transaction is overdue. */
  readonly stuckSince: number | undefined;
}

/** Heartbeats with the key, or only those of a newer process with the same name, or neither. */
export type Heard = PeerFacts | "replacement" | "nothing";

/** Describes this master. */
export interface OwnFacts {
  /** The minimum silence. */
  readonly silenceMs: number;
  /** When its latest barriers passed, oldest first. Each shows that the store answered it. */
  readonly barriersAt: readonly number[];
  /** How far apart two barriers must be to prove that the store works. */
  readonly stuckProofMs: number;
}

const SLOW_INTERVALS = 4;
const MAX_DOUBLINGS = 6;

export function verdictOn(heard: Heard, deposals: number, own: OwnFacts, now: number): VerdictKind {
  const isDamped = deposals > 0;
  if (heard === "replacement" && !isDamped) return "dead";
  if (heard === "replacement" || heard === "nothing") return "neverHeard";

  const isRefused = heard.refusedAt !== undefined;
  if (isRefused && !isDamped) return "dead";
  if (now - heard.silentSince >= timeoutMs(heard, deposals, own)) return "silent";
  if (isRefused) return "alive";
  return isStuck(heard, own) ? "stuck" : "alive";
}

export function timeoutMs(peer: PeerFacts, deposals: number, own: OwnFacts): number {
  const undampedMs = Math.max(own.silenceMs, SLOW_INTERVALS * peer.slowIntervalMs);
  return undampedMs * 2 ** Math.min(deposals, MAX_DOUBLINGS);
}

/** Whether the verdict is a reason to depose the candidate. */
export function isAccusation(verdict: VerdictKind | undefined): boolean {
  return verdict === "silent" || verdict === "dead" || verdict === "stuck";
}

function isStuck({ stuckSince, heartbeatAt }: PeerFacts, { barriersAt, stuckProofMs }: OwnFacts): boolean {
  if (stuckSince === undefined) return false;
  const passed = barriersAt.filter((at) => at >= stuckSince);
  if (passed.length < 2) return false;

  const first = passed[0]!;
  const doesStoreWork = passed.at(-1)! - first >= stuckProofMs;
  // An older heartbeat may describe a stall of etcd itself, which has ended for the leader too.
  const isStillStuck = heartbeatAt - first >= stuckProofMs / 2;
  return doesStoreWork && isStillStuck;
}
