/** Pings agents, and acts on their silence (5.5). reachability.ts decides whether an agent is unreachable. */
import { Refusal_Kind } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isExecutor, taskIdOf } from "../../registry/tables.ts";
import * as allocation from "../offers/allocation.ts";
import { drop, refuse } from "./disconnection.ts";
import * as frameworks from "../outbound/to-framework.ts";
import * as identity from "./identity.ts";
import { decideReachability, type ReachabilityFacts, recentLosses } from "./reachability.ts";
import type { Input } from "../step/input.ts";
import { afterwards, inSteps } from "../state/in-steps.ts";
import * as mesosEvents from "../outbound/mesos-events.ts";
import * as notices from "../outbound/operator-events.ts";
import * as offers from "../offers/offers.ts";
import * as feedback from "../operations/feedback.ts";
import * as settled from "../tasks/ended-by-master.ts";
import { mayRun, toldState } from "../../registry/task-view.ts";
import { type AgentStream, type MasterState, clusterClock, wallClock, wasLed } from "../state/state.ts";
import { masterStatus } from "../outbound/task-status.ts";
import { tell, wantAgent } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";
import * as hostChecks from "../hosts/checks.ts";
import { applyFault, extendReport } from "../hosts/faults.ts";
import { pingIntervalMs } from "../hosts/timing.ts";
import { beginSilence, forgetFaults, forgetHost, logVerdict } from "../hosts/verdicts.ts";

/** What a ping costs, in items of a step: it is sent at once. */
const PING_COST = 2;
/** The sequence number of a pong that answers no ping (8.17). */
const UNSOLICITED = 0;

/** At promotion, and when steps were undone: whoever is not watched is looked at when a full window has passed. */
export function begin(state: MasterState, now: number): void {
  scheduleTurn(state, now);
  hostChecks.begin(state, now);
  state.deadlines.set("sweep", now + state.settings.agentPingTimeoutMs);
}

function scheduleTurn({ deadlines, settings, pings, tables }: MasterState, now: number): void {
  deadlines.set("ping", pings.schedule(now, pingIntervalMs(settings, tables.agentsIn)));
}

export function outreached(state: MasterState, _tx: Tx, { on }: Extract<Input, { kind: "outreached" }>): void {
  state.isOutreached = on;
}

export function pong(
  state: MasterState,
  tx: Tx,
  {
    session,
    sequence,
    diskChecks,
    certificateDoubt,
    acceptsAnyIssuer,
    fillingDisks,
    telemetryFailure,
    runtimeFailure,
    fault,
    disks,
  }: Extract<Input, { kind: "agentPong" }>,
): void {
  const stream = state.agents.open.get(session);
  if (stream === undefined) return;
  stream.heardAt = state.listening.at(tx.now);
  state.agents.setWarnings(stream, { certificateDoubt, acceptsAnyIssuer, fillingDisks, telemetryFailure });
  if (diskChecks !== undefined) state.agents.setDiskChecks(stream, diskChecks);
  stream.fault = fault;
  stream.disks = disks;
  stream.runtimeFailure = runtimeFailure;
  applyFault(state, tx, stream, { isResponse: sequence !== UNSOLICITED });
  identity.answered(state, tx, stream, sequence);
}

/** Deadline `ping`. A stalled leader sends no pings (3.6). */
export function pingDue(state: MasterState, tx: Tx): void {
  if (state.stalled) return scheduleTurn(state, tx.now);
  const { pings, listening } = state;
  const streams = pings.nextTurn(state.agents.open);
  scheduleTurn(state, tx.now);
  const sequence = pings.nextSequence();
  const deaf = new Map<string, AgentStream["deaf"]>();
  const ping = (next: Tx, stream: AgentStream): void => {
    if (!wasLed(stream)) return;
    if (stream.phase === "confirmed") hostChecks.pinged(state, stream.agentId, next.now);
    if (stream.deaf === undefined) return tell(next, stream, { $case: "ping", value: { sequence } });
    // It is there, and left alone (9.5).
    stream.heardAt = listening.at(next.now);
    deaf.set(stream.deaf.cause, stream.deaf);
  };
  inSteps(state, tx, streams, ping, PING_COST);
  // Again, as it still holds: one for all of a kind.
  afterwards(state, tx, (last) => {
    for (const problem of deaf.values()) last.send({ kind: "alarm", ...problem! });
  });
}

/** Deadline `sweep`: members that were never heard are judged from here on. */
export function sweep(state: MasterState, tx: Tx): void {
  inSteps(state, tx, state.tables.agents, (next, [agentId, row]) => {
    if (row.standing?.$case === "in" && !state.deadlines.has(`agent/${agentId}`)) silenceDue(state, next, agentId);
  });
}

export function watch(state: MasterState, tx: Tx, agentId: string): void {
  state.deadlines.set(`agent/${agentId}`, tx.now + state.settings.agentPingTimeoutMs);
}

/** Deadline `agent/<id>`: a window ends. */
export function silenceDue(state: MasterState, tx: Tx, agentId: string): void {
  const row = state.tables.agents.get(agentId);
  if (row?.standing?.$case !== "in") return forgetFaults(state, agentId, tx.now);
  const facts = reachabilityFacts(state, agentId, tx.now);
  const outcome = decideReachability(facts, state.settings);
  if (outcome.kind === "unreachable") return declareUnreachable(state, tx, agentId, row);

  if (outcome.kind === "openSession") wantAgent(state, tx, agentId);
  if (outcome.reason === "tooManyAway") alarmTooManyAway(tx, facts);
  state.deadlines.set(`agent/${agentId}`, tx.now + outcome.reviewMs);
  if (outcome.kind === "overdue") reportOverdue(state, tx, agentId);
}

function reachabilityFacts(state: MasterState, agentId: string, now: number): ReachabilityFacts {
  const { agents, hosts, tables } = state;
  // An agent of release 0.6.0 sends no report of its disks, and its fault may concern a disk that no task uses.
  const hasFailedDisk = hosts.diskReports.has(agentId) && hosts.workDiskFailureOf(agentId) !== undefined;
  return {
    now: state.listening.at(now),
    heardAt: agents.lastHeard(agentId),
    diskFailedAt: hasFailedDisk ? hosts.silences.get(agentId)?.lostAt : undefined,
    isStalled: state.stalled,
    isOutreached: state.isOutreached,
    hasWaitingStreams: state.hasWaitingStreams,
    isStoreFull: state.readOnly !== "",
    members: tables.agentsIn,
    away: tables.agentsIn - agents.confirmed.size + hosts.disabled.size,
    losses: state.losses,
  };
}

function alarmTooManyAway(tx: Tx, { away, members }: ReachabilityFacts): void {
  tx.send({
    kind: "alarm",
    cause: "agents-away",
    message:
      `${away} of ${members} agents are disconnected, more than a third, so none is marked unreachable. ` +
      "An agent with a failed disk counts too. Look for a common cause. Read docs/recover/losing-a-host.md before you give up a host",
  });
}

function reportOverdue(state: MasterState, tx: Tx, agentId: string): void {
  const obstacle = state.readOnly || "too many agents were lost at the same time";
  beginSilence(state, tx, agentId, "overdue", `${timeoutReason(state)}; it is not marked unreachable yet, because ${obstacle}`);
}

function declareUnreachable(state: MasterState, tx: Tx, agentId: string, row: AgentRecord): void {
  if (!state.agents.isLost(agentId) && state.agents.lastHeard(agentId) === 0) state.tallies.agentsNotRecovered += 1;
  // In listening time, because a verdict from just before a stall is committed and announced only after it.
  const now = state.listening.at(tx.now);
  state.losses = [...recentLosses(state.losses, now), now];
  markUnreachable(state, tx, agentId, row, state.hosts.workDiskFailureOf(agentId) ?? timeoutReason(state));
}

function timeoutReason({ settings }: MasterState): string {
  return `the leader has received nothing from the agent for ${settings.agentPingTimeoutMs / 1_000} s`;
}

/** One write for the agent; what it means for each task is derived (4.1). */
export function markUnreachable(state: MasterState, tx: Tx, agentId: string, row: AgentRecord, reason: string): void {
  const record: AgentRecord = {
    ...row,
    term: row.term + 1,
    standing: { $case: "unreachableAt", value: clusterClock(state, tx.now) },
    unreachableTimeMs: Math.floor(wallClock(state, tx.now)),
  };
  tx.put({ table: "agents", id: agentId, record });
  const hasFailedDisk = state.hosts.silences.get(agentId)?.kind === "diskFailed";
  for (const stream of state.agents.claiming(agentId)) if (!hasFailedDisk || !refuseForDisk(state, tx, stream)) drop(state, tx, stream, reason);
  if (hasFailedDisk) extendReport(state, agentId, tx.now);
  logVerdict(state, tx, agentId, "unreachable", reason);
  tellLoss(
    state,
    tx,
    agentId,
    `Agent ${record.info?.hostname ?? agentId} is unreachable${hasFailedDisk ? ", because the disk of its work directory has failed" : ""}`,
  );
  noteConfirmed(state, tx);
}

/** An agent with a failed disk stays unreachable, but keeps its stream for its pongs (5.9). Returns false if its disk works. */
function refuseForDisk(state: MasterState, tx: Tx, stream: AgentStream): boolean {
  if (stream.fault?.isDiskFailed !== true) return false;
  refuse(state, tx, stream, Refusal_Kind.KIND_LATER, stream.fault.cause, state.settings.agentPingIntervalMs);
  return true;
}

/** The agent's row says that it is unreachable or gone: withdraws its offers and tells everybody concerned. */
export function tellLoss(state: MasterState, tx: Tx, agentId: string, message: string): void {
  offers.rescindAgent(state, tx, agentId);
  allocation.agentAway(state, agentId);
  const { tables, deadlines } = state;
  inSteps(state, tx, [...tables.agentIndex(agentId).launches], (next, launchId) => {
    const record = tables.tasks.get(launchId);
    // It may be back by now, and says itself what became of them.
    if (record === undefined || record.settled || isExecutor(record) || tables.agents.get(agentId)?.standing?.$case === "in") return;
    deadlines.clear(`launch/${launchId}`);
    const status = masterStatus(state, next.now, { taskId: taskIdOf(record), agentId }, { message, ...toldState(tables, record) });
    // Who is away hears it when it comes back (7.5). An end that the agent told may not have been heard, and it says it no more.
    if (frameworks.sendUpdate(state, next, record, status)) settled.told(state, next, record);
    if (!mayRun(record)) return;
    notices.task(state, next, record);
    mesosEvents.taskUpdated(state, next, record);
  });
  afterwards(state, tx, (last) => forgetHost(state, last, agentId));
  feedback.agentLost(state, tx, agentId);
  frameworks.sendFailure(state, tx, agentId);
  notices.agent(state, tx, agentId);
}

/** Says, once, that no member is left unconfirmed. */
export function noteConfirmed(state: MasterState, tx: Tx): void {
  const { milestones, agents, tables } = state;
  if (milestones.reachAllConfirmed(agents.confirmed.size, tables.agentsIn)) tx.send({ kind: "milestone", name: "agentsConfirmed" });
}
