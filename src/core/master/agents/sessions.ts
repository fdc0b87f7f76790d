/**
 * Agents come, report, are settled and confirmed, and go (sections 5, 8, 9). A stream walks through its phases:
 * greeted, led, perhaps contested or listing, confirmed.
 */
import { compareEpochs, epochText } from "../../../util/base/epoch.ts";
import { idError } from "../../model/ids.ts";
import { RecentFrameworks } from "../../model/recent-frameworks.ts";
import { Refusal_Kind as Kind } from "../../../wire/gen/mesarch/v1/agents.ts";
import * as allocation from "../offers/allocation.ts";
import { registrationDenial } from "../state/agent-owner.ts";
import { GONE, handleReport } from "./admission.ts";
import * as delivery from "../tasks/delivery.ts";
import { depart, drop, refuse } from "./disconnection.ts";
import * as identity from "./identity.ts";
import type { Input } from "../step/input.ts";
import * as liveness from "./liveness.ts";
import * as notices from "../outbound/operator-events.ts";
import * as offers from "../offers/offers.ts";
import { lead } from "./lead.ts";
import * as setBack from "../state/set-back.ts";
import { type AgentPhase, type AgentStream, type MasterState, clusterClock, wallClock, wasLed } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { logVerdict } from "../hosts/verdicts.ts";
import { wantAgent } from "../outbound/to-agent.ts";

type Of<K extends Input["kind"]> = Extract<Input, { kind: K }>;

/** In these phases a report is awaited, or may be a better one than the last. */
const REPORTING: readonly AgentPhase[] = ["led", "listing", "refused"];

export function opened(state: MasterState, tx: Tx, { session, caller, greeting }: Of<"agentOpened">): void {
  if (state.agents.open.has(session)) return;
  const stream: AgentStream = {
    session,
    greeting,
    caller,
    agentId: "",
    phase: "greeted",
    heardAt: state.listening.at(tx.now),
    confirmedAt: 0,
    deaf: undefined,
    frameworks: new RecentFrameworks(),
    unread: 0,
    backlog: new Set(),
    adopting: false,
    contest: undefined,
  };
  state.agents.add(stream);
  claim(state, stream, state.tables.agents.idOf(greeting));
  if (!setBack.isShown(state, tx, greeting.actedOn, setBack.by(state, stream))) welcome(state, tx, stream);
}

/** An id that is invalid, or belongs to another principal, is not claimed, and its report will be refused. */
function claim(state: MasterState, stream: AgentStream, agentId: string): void {
  if (idError(agentId) === undefined && registrationDenial(state, stream, agentId) === undefined) state.agents.claim(stream, agentId);
}

/** An agent with a failed disk cannot report, so its pong claims its id as a greeting would (5.9). */
export function pong(state: MasterState, tx: Tx, input: Of<"agentPong">): void {
  const stream = state.agents.open.get(input.session);
  if (stream?.agentId === "" && input.agentId !== undefined) claim(state, stream, input.agentId);
  const wasKeptOut = stream?.phase === "refused" && stream.fault?.isDiskFailed === true;
  if (wasKeptOut && input.fault?.isDiskFailed !== true) {
    // It returns in a new session, like any unreachable agent.
    drop(state, tx, stream, "its disk works again");
    return resumeContests(state, tx, stream.agentId);
  }
  const hadKills = stream === undefined || delivery.getsOnlyKills(stream);
  liveness.pong(state, tx, input);
  if (!hadKills && delivery.getsOnlyKills(stream)) catchUpWithKills(state, tx, stream);
}

/** Sends what would otherwise be the response to the agent's report (8.23). */
function catchUpWithKills(state: MasterState, tx: Tx, stream: AgentStream): void {
  const standing = state.tables.agents.get(stream.agentId)?.standing?.$case;
  if (standing === "goneAt") refuse(state, tx, stream, Kind.KIND_GONE, GONE);
  else if (standing !== undefined) delivery.deliverKills(state, tx, stream);
}

/** A process that speaks on another stream is asked there first: this may be somebody who only says that it is the same (8.6). */
function welcome(state: MasterState, tx: Tx, stream: AgentStream): void {
  const elder = identity.elderOf(state, stream, stream.greeting.incarnation);
  if (elder === undefined) lead(state, tx, stream);
  else identity.probe(state, tx, stream, elder);
}

/** 5.5: a broken stream says nothing about the agent. */
export function closed(state: MasterState, tx: Tx, { session }: Of<"agentClosed">): void {
  const stream = state.agents.open.get(session);
  if (stream === undefined) return;
  depart(state, tx, stream);
  resumeContests(state, tx, stream.agentId);
}

export function reported(state: MasterState, tx: Tx, { session, report }: Of<"agentReport">): void {
  const stream = state.agents.open.get(session);
  // Once confirmed, what an agent holds changes by updates only.
  if (stream === undefined || !REPORTING.includes(stream.phase)) return;
  stream.heardAt = state.listening.at(tx.now);
  stream.deaf = undefined;
  handleReport(state, tx, stream, report);
}

/** Deadline `probe/<session>`: the process the registry knows did not answer, so it is taken for dead. */
export function probeOverdue(state: MasterState, tx: Tx, session: string): void {
  const stream = state.agents.open.get(Number(session));
  if (stream?.contest === undefined || !identity.isHeardOut(state, tx, stream, stream.contest)) return;
  const rival = state.agents.open.get(stream.contest.asked);
  if (rival !== undefined) drop(state, tx, rival, "replaced by a newer process or session of this agent");
  resume(state, tx, stream);
  resumeContests(state, tx, stream.agentId);
}

/**
 * 9.5: the agent obeys a higher epoch. The refusal passes a barrier: if we are deposed, that shows it. If not, the
 * store was set back, and the agent is left alone.
 */
export function epochRefused(state: MasterState, tx: Tx, input: Of<"agentEpochRefused">): void {
  const stream = state.agents.open.get(input.session);
  const stored = { generation: input.storedGeneration, revision: input.storedRevision };
  if (stream === undefined || stream.deaf !== undefined) return;
  const { clusterId, address } = stream.greeting;
  if (clusterId !== "" && clusterId !== state.leadership.clusterId) {
    const message =
      `the agent at ${address.slice(0, 100)} belongs to cluster ${clusterId.slice(0, 100)}, not to this one (${state.leadership.clusterId}). ` +
      `If etcd has lost the data of that cluster, ${setBack.afterLoss(clusterId)}. ` +
      "Otherwise correct the agent's --masters or, to add it to this cluster, give it an empty work directory";
    return ignore(state, tx, stream, { cause: "other-cluster", message });
  }
  if (compareEpochs(stored, state.epoch) <= 0 || setBack.isShown(state, tx, input.actedOn, setBack.by(state, stream))) return;
  const remedy = setBack.afterNewerEpoch(stored, state.epoch);
  const message = `agent ${stream.agentId} has accepted epoch ${epochText(stored)}, which is newer than this leader's (${epochText(state.epoch)}). ${remedy}`;
  ignore(state, tx, stream, { cause: "epoch", message });
}

/** It is told nothing more, as it would refuse that, too (12.4). */
function ignore(state: MasterState, tx: Tx, stream: AgentStream, deaf: NonNullable<AgentStream["deaf"]>): void {
  refuse(state, tx, stream, Kind.KIND_LATER, "the agent has accepted a newer epoch, or another cluster, than this leader's");
  stream.deaf = deaf;
  tx.send({ kind: "alarm", ...deaf });
}

/** An operator declares an agent lost for good. One write; false when there is no such agent. */
export function markGone(state: MasterState, tx: Tx, agentId: string): boolean {
  const row = state.tables.agents.get(agentId);
  if (row === undefined) return false;
  if (row.standing?.$case === "goneAt") return true;
  const standing = { $case: "goneAt" as const, value: clusterClock(state, tx.now) };
  const unreachableTimeMs = Math.floor(wallClock(state, tx.now));
  tx.put({ table: "agents", id: agentId, record: { ...row, standing, inverseOfferResponses: undefined, deferredKills: undefined, unreachableTimeMs } });
  wantAgent(state, tx, agentId);
  // An agent obeys only who leads it: one that waits for its turn is refused when it reports.
  for (const stream of state.agents.claiming(agentId)) {
    if (wasLed(stream)) refuse(state, tx, stream, Kind.KIND_GONE, GONE);
  }
  state.deadlines.clear(`agent/${agentId}`);
  logVerdict(state, tx, agentId, "gone", GONE);
  liveness.tellLoss(state, tx, agentId, "An operator declared the agent gone");
  liveness.noteConfirmed(state, tx);
  return true;
}

/** Whether an agent gets offers; activating it also ends its drain. False when there is no such agent. */
export function setActive(state: MasterState, tx: Tx, agentId: string, active: boolean): boolean {
  const row = state.tables.agents.get(agentId);
  if (row === undefined) return false;
  if (row.deactivated === !active) return true;
  tx.put({ table: "agents", id: agentId, record: { ...row, deactivated: !active, drain: undefined } });
  if (!active) offers.rescindAgent(state, tx, agentId);
  allocation.agentActive(state, agentId, active && !state.tables.maintenance.schedule.isDown(row), tx.now);
  notices.agent(state, tx, agentId);
  return true;
}

/** Contestants whose rival is gone are judged anew. */
function resumeContests(state: MasterState, tx: Tx, agentId: string): void {
  for (const stream of identity.unopposed(state, agentId)) resume(state, tx, stream);
}

/** Judged anew: there may be one more to be asked. */
function resume(state: MasterState, tx: Tx, stream: AgentStream): void {
  state.deadlines.clear(`probe/${stream.session}`);
  const report = state.agents.resume(stream);
  if (report === undefined) welcome(state, tx, stream);
  else handleReport(state, tx, stream, report);
}
