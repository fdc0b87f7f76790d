/**
 * Which process is this agent (8.6)? A restarted agent and a clone report the same id, and one process can have two streams if its
 * first has broken unnoticed. So before the leader accepts a report, it *probes* the stream that the report would displace, with a ping:
 *
 *   session 7   process A, which the registry has recorded    <-- probe: while A answers, B is refused
 *   session 9   process B, which reports the same id
 *
 * A *sibling* is another stream of the reporting process. A stream is *led* once the leader has opened its session, and *active* if it is
 * led and was not refused. The first row that applies decides:
 *
 *   the other streams with this id                                  outcome
 *   a newer sibling is led                                          outdated: the report is a late one
 *   a sibling waits for the answer to a probe                       wait
 *   another process is recorded, and has a stream                   probe its newest active stream, or else its newest
 *   no other process is recorded, and a sibling is active           probe the newest such sibling
 *   otherwise                                                       unopposed
 *
 * identity.ts sends the probes. If a different process is unopposed, succession.ts decides whether it may replace the recorded one.
 */
import type { Incarnation } from "../../../wire/gen/mesarch/v1/registry.ts";
import { type AgentStream, wasLed } from "../state/state.ts";

export type Opposition = { readonly kind: "outdated" | "wait" | "unopposed" } | { readonly kind: "probe"; readonly rival: AgentStream };

export interface ReportingProcess {
  /** The session in which it reports. Later sessions have higher numbers. */
  readonly session: number;
  readonly incarnation: Incarnation;
}

/** `others` are the other streams that claim the agent's id. `recorded` is the process in the agent's row. */
export function findOpposition(reporter: ReportingProcess, recorded: Incarnation | undefined, others: readonly AgentStream[]): Opposition {
  const siblings = streamsOf(reporter.incarnation, others);
  if (siblings.some((sibling) => sibling.session > reporter.session && wasLed(sibling))) return { kind: "outdated" };
  // That probe went to the reporting stream. If this answers, the leader requests its report again.
  if (siblings.some(({ phase, contest }) => phase === "spare" && contest !== undefined)) return { kind: "wait" };

  const isAnotherRecorded = recorded !== undefined && !isSame(recorded, reporter.incarnation);
  const rival = isAnotherRecorded ? bestToProbe(streamsOf(recorded, others)) : newestActive(siblings);
  return rival === undefined ? { kind: "unopposed" } : { kind: "probe", rival };
}

/** A stream that is not led yet can be led for the probe. */
function bestToProbe(streams: readonly AgentStream[]): AgentStream | undefined {
  return newestActive(streams) ?? newest(streams);
}

export function newestActive(streams: readonly AgentStream[]): AgentStream | undefined {
  return newest(streams.filter((stream) => wasLed(stream) && stream.phase !== "refused"));
}

function newest(streams: readonly AgentStream[]): AgentStream | undefined {
  let found: AgentStream | undefined;
  for (const stream of streams) if (stream.session > (found?.session ?? -1)) found = stream;
  return found;
}

/** The streams whose greetings name this process. */
export function streamsOf(wanted: Incarnation, streams: readonly AgentStream[]): AgentStream[] {
  return streams.filter(({ greeting: { incarnation } }) => incarnation !== undefined && isSame(incarnation, wanted));
}

export function isSame(a: Incarnation, b: Incarnation): boolean {
  return a.starts === b.starts && a.nonce === b.nonce;
}
