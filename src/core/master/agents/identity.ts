/** Probes a process when another one claims its agent id, and acts on the answer (8.6). rivals.ts decides which stream is probed. */
import { Refusal_Kind, type Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord, Incarnation } from "../../../wire/gen/mesarch/v1/registry.ts";
import { drop, refuse } from "./disconnection.ts";
import { lead } from "./lead.ts";
import type { Contest } from "../state/agent-streams.ts";
import { type AgentStream, type MasterState, wasLed } from "../state/state.ts";
import { tell } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";
import { refuseDuplicate } from "./duplicates.ts";
import { isSame, newestActive, streamsOf } from "./rivals.ts";

/** The known process has this long to answer a probe, in listening time: the answer may be there and not be read yet. */
const PROBE_PATIENCE_MS = 5_000;
const REPLACED = "replaced by a newer session";

/** The other streams that claim this stream's agent id. */
export function otherStreams(state: MasterState, stream: AgentStream): AgentStream[] {
  return state.agents.claiming(stream.agentId).filter((other) => other !== stream);
}

/** Its process has a newer session. */
export function dropReplaced(state: MasterState, tx: Tx, stream: AgentStream): void {
  drop(state, tx, stream, REPLACED);
}

/** A process has one session with a master, its newest (8.5). */
export function endOlderSessions(state: MasterState, tx: Tx, stream: AgentStream, incarnation: Incarnation): void {
  for (const other of streamsOf(incarnation, otherStreams(state, stream))) if (other.phase !== "spare") dropReplaced(state, tx, other);
}

/**
 * A process answered pings up to this number: if it is the known one, who contests its id is a clone. Nothing else it
 * says proves that it lives, since what a dead process wrote may still arrive.
 */
export function answered(state: MasterState, tx: Tx, stream: AgentStream, sequence: number): void {
  for (const contestant of contestantsOf(state, stream, sequence)) {
    if (contestant.contest?.report === undefined) {
      // Not led yet, so there is nothing to refuse: it may be of use when the other one ends.
      state.deadlines.clear(`probe/${contestant.session}`);
      state.agents.keepAsSpare(contestant);
      if (stream.phase === "led" || stream.phase === "listing") tell(tx, stream, { $case: "listWanted", value: { withInfos: false } });
      continue;
    }
    const { report } = contestant.contest;
    const reason = `agent ${stream.agentId} is running at ${stream.greeting.address}`;
    // One process can have two streams, so only another process is certainly a duplicate.
    if (isSame(report.incarnation!, stream.greeting.incarnation!)) refuse(state, tx, contestant, Refusal_Kind.KIND_DUPLICATE, reason);
    else refuseDuplicate(state, tx, contestant, report, reason);
  }
}

function contestantsOf({ agents }: MasterState, asked: AgentStream, sequence: number): AgentStream[] {
  return agents.claiming(asked.agentId).filter(({ contest }) => contest?.asked === asked.session && contest.probe <= sequence);
}

/** Streams that wait although the one that was asked is gone. */
export function unopposed(state: MasterState, agentId: string): AgentStream[] {
  return state.agents.claiming(agentId).filter((stream) => {
    if (stream.contest !== undefined) return !state.agents.open.has(stream.contest.asked);
    return stream.phase === "spare" && elderOf(state, stream, stream.greeting.incarnation) === undefined;
  });
}

/** The newest other stream on which this process is in a session with us. */
export function elderOf(state: MasterState, stream: AgentStream, incarnation: Incarnation | undefined): AgentStream | undefined {
  if (incarnation === undefined) return undefined;
  return newestActive(streamsOf(incarnation, otherStreams(state, stream)));
}

/** Only who registered an agent knows its nonce (8.13). */
export function isProved({ registrationNonce }: AgentRecord, report: Report): boolean {
  return registrationNonce === "" || registrationNonce === report.registrationNonce;
}

/** Asks the other stream. `report`: what waits for the answer; without one the stream was not led yet. */
export function probe(state: MasterState, tx: Tx, stream: AgentStream, rival: AgentStream, report?: Report): void {
  // Only in a session of ours does an agent answer.
  if (!wasLed(rival)) lead(state, tx, rival);
  const sequence = state.pings.nextSequence();
  tell(tx, rival, { $case: "ping", value: { sequence } });
  state.agents.contest(stream, { report, asked: rival.session, probe: sequence, since: state.listening.at(tx.now) });
  state.deadlines.set(`probe/${stream.session}`, tx.now + PROBE_PATIENCE_MS);
}

/** Whether the one that was asked has had its time to answer. If we could not hear it all the while it is given the rest of that. */
export function isHeardOut(state: MasterState, tx: Tx, stream: AgentStream, { since }: Contest): boolean {
  const left = PROBE_PATIENCE_MS - (state.listening.at(tx.now) - since);
  if (left <= 0) return true;
  state.deadlines.set(`probe/${stream.session}`, tx.now + (state.stalled ? PROBE_PATIENCE_MS : Math.max(1, left)));
  return false;
}
