/**
 * How often does this master send heartbeats (2.24)? In an idle cluster only the leader is quick:
 *
 *   leader    | | | | | | | | | | | | | | |
 *   standby   |                   |           | | | | | |     the leader's heartbeat is late
 *
 * Each heartbeat states its sender's *pace*. The first row that applies decides:
 *
 *   this master                                              its pace
 *   suspects a master, or misses the leader's heartbeat      alert: it expects every heartbeat of the others
 *   leads, or has something new to report                    calm: it accepts that standbys rest
 *   knows a master that is alert                             calm
 *   otherwise                                                resting: its next heartbeat may take a second
 *
 * A master is also alert while another hands over or is stuck, and one that does not state its pace counts as alert. A resting standby
 * still checks for news in each interval, and answers an alert master immediately.
 *
 * The silence of a resting standby, and the age of its vote, count from the end of that second, or from the last interval in which the
 * observer was not alert. Each rest displaces ten of the standby's recorded intervals (heartbeats.ts), so earlier slowness is forgotten as
 * quickly as in a busy cluster.
 */

export type Pace = "alert" | "calm" | "resting";

/** The longest time between two heartbeats of a resting standby. */
export const REST_MS = 1_000;
/** The leader's heartbeat is late after this many intervals. */
const LATE_INTERVALS = 1.5;

export interface PaceFacts {
  readonly heartbeatMs: number;
  /** No master is suspected, hands over or is stuck. */
  readonly isCalm: boolean;
  readonly isLeading: boolean;
  /** The age of the leader's latest heartbeat. Infinity if no other master leads. */
  readonly leaderSilenceMs: number;
  /** This heartbeat differs from the previous one. */
  readonly hasNews: boolean;
  readonly isAnyPeerAlert: boolean;
}

export function paceOf({ heartbeatMs, isCalm, isLeading, leaderSilenceMs, hasNews, isAnyPeerAlert }: PaceFacts): Pace {
  const missesLeader = !isLeading && leaderSilenceMs > LATE_INTERVALS * heartbeatMs;
  if (!isCalm || missesLeader) return "alert";
  if (isLeading || hasNews || isAnyPeerAlert) return "calm";
  // With such a long interval, no heartbeat could be omitted.
  return 2 * heartbeatMs > REST_MS ? "calm" : "resting";
}

/** A heartbeat may be omitted if the previous one has announced the rest, and the next one will still be in time. */
export function mayOmit(pace: Pace, previous: { readonly pace: Pace; readonly sentAt: number }, nextTickAt: number): boolean {
  return pace === "resting" && previous.pace === "resting" && nextTickAt - previous.sentAt <= REST_MS;
}
