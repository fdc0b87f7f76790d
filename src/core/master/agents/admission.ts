/**
 * Agents register and re-register here (docs/protocol/settlement.md). Each session begins with the agent's report, which passes four steps:
 *
 *   report -> identifyAgent -> compareTasks -> planRow -> admit -> confirmed
 *
 *   a report after        identifyAgent           compareTasks                 planRow            admit
 *   a failover            the recorded process    the digests are equal        the same row       confirms, and writes nothing (9.2)
 *   the agent's restart   a newer process (8.6)   requests the list            a new process      settles the list, then confirms (9.4)
 *   a restore of etcd     the row may be missing  requests it with TaskInfos   a new generation   adopts the unknown tasks, too (9.3)
 *
 * A requested list arrives as another report, which starts again at the first step. Each of the first three steps can refuse the report.
 */
import { Refusal_Kind as Kind, type Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { describeMachine, machineOf } from "../../model/agent-machine.ts";
import { totalOf } from "../../registry/agent-total.ts";
import * as adoption from "../operations/adoption.ts";
import { MAX_AGENT_ROW_BYTES } from "../operations/commit.ts";
import { tell } from "../outbound/to-agent.ts";
import { ownerOf, registrationDenial } from "../state/agent-owner.ts";
import { mayWriteAgent } from "../state/newcomers.ts";
import * as setBack from "../state/set-back.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { confirm } from "./confirmation.ts";
import { refuse } from "./disconnection.ts";
import { isKeptOut, MACHINE_DOWN } from "./down-machines.ts";
import * as duplicates from "./duplicates.ts";
import * as identity from "./identity.ts";
import { isUpToDate, joinedRow, newAgentId, newcomerError, reportError } from "./registration.ts";
import { findOpposition, isSame } from "./rivals.ts";
import { whyImpossible } from "./settlement/impossible-list.ts";
import { listNeeded, mayBringTasks } from "./settlement/list-needed.ts";
import { settle } from "./settlement/settle.ts";
import { releaseError } from "../../model/releases.ts";
import { versionOf } from "../../registry/tables/agents.ts";

export const GONE = "marked gone by an operator";
/** An agent that cannot be admitted yet reports again after this time. */
const RETRY_MS = 5_000;
/** The recorded process has this much listening time to connect before another machine succeeds it. Agents redial within 3 s. */
const SUCCESSION_WAIT_MS = 10_000;
const SUCCESSION_RETRY_MS = 1_000;

/** One report, and the step of the leader that handles it. */
interface Admission {
  readonly state: MasterState;
  readonly tx: Tx;
  readonly stream: AgentStream;
  readonly report: Report;
}

interface Refusal {
  readonly kind: "refused";
  readonly code: Kind;
  readonly reason: string;
  readonly retryMs?: number;
  /** The process is a duplicate, and its machine is recorded (8.22). */
  readonly isFinal?: true;
  /** The process may start again, with a counter above this one. */
  readonly recordedStarts?: number;
}

/** The report gets no response now: another process is being probed, the session was replaced, or the leadership ends. */
interface Wait {
  readonly kind: "wait";
}

interface IdentifiedAgent {
  readonly kind: "identified";
  readonly id: string;
  /** The id was issued for this report, so the agent has no tasks. */
  readonly isNew: boolean;
  readonly storedRow: AgentRecord | undefined;
}

type Comparison = { readonly kind: "equal" } | { readonly kind: "listed" } | { readonly kind: "listWanted"; readonly withInfos: boolean };

interface RowPlan {
  readonly kind: "planned";
  /** The stored row itself if nothing has to be written. */
  readonly row: AgentRecord;
  /** The registry takes the reservations and operations from the agent's journal. */
  readonly adoptsJournal: boolean;
}

export function handleReport(state: MasterState, tx: Tx, stream: AgentStream, report: Report): void {
  const admission: Admission = { state, tx, stream, report };

  const agent = identifyAgent(admission);
  if (agent.kind === "wait") return;
  if (agent.kind === "refused") return sendRefusal(admission, agent);

  const tasks = compareTasks(admission, agent);
  if (tasks.kind === "listWanted") return requestList(admission, tasks.withInfos);
  if (tasks.kind === "refused") return sendRefusal(admission, tasks);

  const plan = planRow(admission, agent, tasks);
  if (plan.kind === "refused") return sendRefusal(admission, plan);

  admit(admission, agent, tasks, plan);
}

/** Step 1: which agent reports, and whether this process may act as that agent. */
function identifyAgent(admission: Admission): IdentifiedAgent | Refusal | Wait {
  const { state, stream } = admission;
  const agent = checkReport(admission) ?? findAgent(admission);
  if (agent.kind !== "identified") return agent;

  const refusal = checkMembership(admission, agent);
  if (refusal !== undefined) return refusal;

  // The id is claimed only now, because every message on a stream that claims it counts as a sign of that agent's life.
  if (stream.agentId === "" && !agent.isNew) state.agents.claim(stream, agent.id);
  return checkDisk(admission, agent) ?? claimIdentity(admission, agent) ?? agent;
}

/** The report must be valid, come from a supported release (13.1), and belong to this cluster and to the history of this store (9.6). */
function checkReport(admission: Admission): Refusal | Wait | undefined {
  const { state, tx, stream, report } = admission;
  const { clusterId } = state.leadership;
  if (report.clusterId !== "" && report.clusterId !== clusterId) return refused(Kind.KIND_OTHER_CLUSTER, `this is cluster ${clusterId}`);

  const unsupported = releaseError("this agent", versionOf(report));
  if (unsupported !== undefined) return invalid(unsupported);

  const witness = setBack.by(state, stream);
  if (setBack.isShown(state, tx, report.actedOn, witness)) return { kind: "wait" };

  const infoError = repeatsRow(admission) ? undefined : reportError(tx, report);
  const error = infoError ?? adoption.journalError(report) ?? setBack.doubtAbout(state, report.actedOn, witness);
  return error === undefined ? undefined : invalid(error);
}

/** After a failover most reports only repeat the agent's row. Their AgentInfo is not stored, so it is not validated again. */
function repeatsRow({ state, stream, report }: Admission): boolean {
  const row = report.listed ? undefined : state.tables.agents.get(report.agentId);
  return row !== undefined && isUpToDate(state, row, report, ownerOf(state, stream, report.agentId));
}

/** An agent that has not received its id yet is found by its nonce, or gets a new id. */
function findAgent({ state, stream, report }: Admission): IdentifiedAgent | Refusal {
  const knownId = report.agentId === "" ? state.tables.agents.byNonce(report.registrationNonce) : report.agentId;
  if (stream.agentId !== "" && stream.agentId !== knownId) return invalid(`greeted as ${stream.agentId}, reported as another`);
  if (knownId === undefined && state.readOnly !== "") return retryLater(state.readOnly);

  const id = knownId ?? newAgentId(state);
  // During a settlement, the registry has only a part of the agent's tasks (9.4).
  if (state.agents.settling.has(id)) return retryLater("the list of this agent is being settled");
  return { kind: "identified", id, isNew: knownId === undefined, storedRow: state.tables.agents.get(id) };
}

/** The agent must be allowed in the cluster, and the caller must prove that it is this agent (8.13). */
function checkMembership({ state, stream, report }: Admission, { id, storedRow }: IdentifiedAgent): Refusal | undefined {
  const nameError = storedRow === undefined ? newcomerError(id, report) : undefined;
  if (nameError !== undefined) return invalid(nameError);
  if (storedRow?.standing?.$case === "goneAt") return refused(Kind.KIND_GONE, GONE);
  if (storedRow !== undefined && !identity.isProved(storedRow, report)) return invalid(`agent ${id} was registered with another nonce`);

  const denied = registrationDenial(state, stream, id);
  if (denied !== undefined) return invalid(denied);
  return isKeptOut(state, id, report) ? invalid(MACHINE_DOWN) : undefined;
}

/** An agent with a failed disk stays unreachable, but keeps its stream for its pongs (5.9). */
function checkDisk({ state, stream: { fault } }: Admission, { storedRow }: IdentifiedAgent): Refusal | undefined {
  if (storedRow?.standing?.$case !== "unreachableAt" || fault?.isDiskFailed !== true) return undefined;
  return retryLater(fault.cause, state.settings.agentPingIntervalMs);
}

/** Only one process at a time acts as an agent (8.6). This step probes a rival, and closes the sessions that were replaced. */
function claimIdentity(admission: Admission, agent: IdentifiedAgent): Refusal | Wait | undefined {
  const { state, tx, stream, report } = admission;
  const reporter = { session: stream.session, incarnation: report.incarnation! };
  const opposition = findOpposition(reporter, agent.storedRow?.incarnation, identity.otherStreams(state, stream));
  if (opposition.kind === "outdated") identity.dropReplaced(state, tx, stream);
  if (opposition.kind === "probe") identity.probe(state, tx, stream, opposition.rival, report);
  if (opposition.kind !== "unopposed") return { kind: "wait" };

  const refusal = checkSuccession(admission, agent);
  if (refusal === undefined) identity.endOlderSessions(state, tx, stream, report.incarnation!);
  return refusal;
}

/** A clone does not replace the recorded process, even while that is silent (8.22). */
function checkSuccession({ state, tx, stream, report }: Admission, { id, storedRow }: IdentifiedAgent): Refusal | undefined {
  if (storedRow?.incarnation === undefined || isSame(storedRow.incarnation, report.incarnation!)) return undefined;
  const recorded = `agent ${id} has registered from ${describeMachine(machineOf(storedRow))}`;
  switch (duplicates.successionOf(state, id, storedRow, storedRow.incarnation, report)) {
    case "succeeds":
      return undefined;
    case "restart":
      return { ...refused(Kind.KIND_DUPLICATE, `a newer process of agent ${id} has registered`), recordedStarts: storedRow.incarnation.starts };
    case "refusedBefore":
      return duplicate(`${recorded}, and this machine is recorded as its duplicate`);
    case "outdatedCopy":
      return duplicate(`${recorded}, and this machine has an outdated copy of its work directory`);
    case "succeedsAfterWait": {
      const now = state.listening.at(tx.now);
      stream.succeedsAt ??= now + SUCCESSION_WAIT_MS;
      return now < stream.succeedsAt ? retryLater(`${recorded}, and may still be running there`, SUCCESSION_RETRY_MS) : undefined;
    }
  }
}

/** Step 2: whether the agent and the registry have the same tasks (9.2, 9.3). */
function compareTasks({ state, tx, stream, report }: Admission, { id, isNew, storedRow }: IdentifiedAgent): Comparison | Refusal {
  stream.adopting ||= !isNew && mayBringTasks(state, tx.now, storedRow, report);
  const needed = isNew ? "nothing" : listNeeded(state, stream, storedRow, report);
  // The list is requested only once. A task that it still does not describe cannot be adopted, and is left alone.
  const isRequestedList = stream.phase === "listing" && report.listed;
  if (needed !== "nothing" && !isRequestedList) return { kind: "listWanted", withInfos: needed === "infos" };
  if (!report.listed) return { kind: "equal" };

  const listError = whyImpossible(state, id, storedRow, report);
  if (listError !== undefined) {
    tx.send({ kind: "alarm", cause: `agent/${id}`, message: listError });
    return invalid(listError);
  }
  return { kind: isNew ? "equal" : "listed" };
}

/** Step 3: the agent's new row, if the store can take it now. */
function planRow(admission: Admission, agent: IdentifiedAgent, tasks: Comparison): RowPlan | Refusal {
  const { state, tx, stream, report } = admission;
  const adoptsJournal = tasks.kind === "listed" && adoption.mustAdopt(state, stream, agent.storedRow, report);
  const row = buildRow(admission, agent, adoptsJournal);
  const isChanged = row !== agent.storedRow;

  const bytes = isChanged ? tx.sizeOf({ table: "agents", id: agent.id, record: row }) : 0;
  if (bytes > MAX_AGENT_ROW_BYTES) return invalid(`its AgentInfo and reservations are larger than ${MAX_AGENT_ROW_BYTES} bytes`);

  const total = totalOf(row);
  if (!total.ok) {
    tx.send({ kind: "alarm", cause: `agent/${agent.id}`, message: `agent ${agent.id} is refused: ${total.error}` });
    return invalid(total.error);
  }

  if (state.readOnly !== "" && (isChanged || report.listed)) return retryLater(state.readOnly);

  const isThrottled = agent.storedRow === undefined && !mayWriteAgent(state, bytes, tx.now);
  if (isThrottled) return retryLater("too many new agents are registering at the same time");
  return { kind: "planned", row, adoptsJournal };
}

function buildRow({ state, tx, stream, report }: Admission, { id, storedRow }: IdentifiedAgent, adoptsJournal: boolean): AgentRecord {
  const row = joinedRow(state, tx.now, id, storedRow, report, ownerOf(state, stream, id));
  return adoptsJournal ? adoption.withJournaledReservations(state, row, report) : row;
}

/** Step 4: confirms the agent. If it has sent a list, that is settled first, which can take several steps of the leader (9.4). */
function admit(admission: Admission, agent: IdentifiedAgent, tasks: Comparison, { row, adoptsJournal }: RowPlan): void {
  const { state, tx, stream, report } = admission;
  // A new id is claimed only now, because a refused agent reports without an id again.
  if (stream.agentId === "") state.agents.claim(stream, agent.id);
  if (agent.isNew) duplicates.forgetMachine(state, tx, report);
  if (tasks.kind === "equal") return confirm(state, tx, stream, agent.storedRow, row, undefined);

  if (adoptsJournal) adoption.adoptOperations(state, tx, agent.id, agent.storedRow, report);
  settle(state, tx, stream, row.term, report.held, (lastTx, instructions) => {
    // An operator may have changed the row during the settlement.
    const storedRow = state.tables.agents.get(agent.id);
    const finalRow = buildRow({ ...admission, tx: lastTx }, { ...agent, storedRow }, adoptsJournal);
    confirm(state, lastTx, stream, storedRow, finalRow, instructions);
  });
}

function requestList({ state, tx, stream }: Admission, withInfos: boolean): void {
  state.agents.awaitList(stream);
  tell(tx, stream, { $case: "listWanted", value: { withInfos } });
}

function sendRefusal({ state, tx, stream, report }: Admission, { code, reason, retryMs, isFinal, recordedStarts }: Refusal): void {
  if (isFinal) duplicates.refuseDuplicate(state, tx, stream, report, reason);
  else refuse(state, tx, stream, code, reason, retryMs, recordedStarts === undefined ? {} : { recordedStarts });
}

function duplicate(reason: string): Refusal {
  return { ...refused(Kind.KIND_DUPLICATE, reason), isFinal: true };
}

function refused(code: Kind, reason: string): Refusal {
  return { kind: "refused", code, reason };
}

function invalid(reason: string): Refusal {
  return refused(Kind.KIND_INVALID, reason);
}

function retryLater(reason: string, retryMs = RETRY_MS): Refusal {
  return { kind: "refused", code: Kind.KIND_LATER, reason, retryMs };
}
