/** Keeps the machines that were refused as duplicates in their agent's row, so that every later leader refuses and lists them too (8.22). */
import { Refusal_Kind as Kind, type Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { MachineIdentity, AgentRecord, Duplicate, Incarnation } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { machineOf } from "../../model/agent-machine.ts";
import { isTerminal } from "../../model/task-state.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { refuse } from "./disconnection.ts";
import { decideSuccession, isSameMachine, type Succession } from "./succession.ts";

/** Further clones of one agent store their refusal only on their own disks. */
const MAX_DUPLICATES = 8;
/** The rows that the registration of a new agent searches for its machine. */
const MAX_SEARCHED = 200;

export function successionOf(state: MasterState, agentId: string, row: AgentRecord, recorded: Incarnation, report: Report): Succession {
  // A restored row may be older than a change of the agent's machine (13.2).
  const isRestored = row.generation < state.leadership.generation;
  return decideSuccession({
    recorded,
    recordedMachine: recordedMachineFor(row, report),
    recordedDiskChecks: state.agents.diskChecksOf(agentId, recorded),
    refusedMachines: isRestored ? [] : duplicatesOf(row).flatMap(({ machine }) => machine ?? []),
    machine: machineOf(report),
    starts: report.incarnation!.starts,
    history: isRestored ? undefined : report.history,
    isReclaiming: report.isReclaiming === true,
  });
}

/** Releases up to 0.6.0 do not describe the machine. It then counts as the same if the advertised address or the boot is. */
function recordedMachineFor(row: AgentRecord, report: Report): MachineIdentity {
  if (row.machine !== undefined && report.machine !== undefined) return row.machine;
  const isSame = row.address === report.address || (row.bootId !== undefined && row.bootId === report.bootId);
  return machineOf(isSame ? report : row);
}

/** Refuses the process for good, and records its machine. */
export function refuseDuplicate(state: MasterState, tx: Tx, stream: AgentStream, report: Report, reason: string): void {
  const row = state.tables.agents.get(stream.agentId);
  if (row !== undefined && state.readOnly === "" && !mayBePredecessor(row, report)) record(tx, stream.agentId, row, report);
  // A clone is no sign of the agent's life.
  stream.heardAt = 0;
  refuse(state, tx, stream, Kind.KIND_DUPLICATE, reason, 0, { isFinal: true });
}

/** The report of a process that has died can arrive after that of its successor. */
function mayBePredecessor(row: AgentRecord, report: Report): boolean {
  return report.incarnation!.starts < (row.incarnation?.starts ?? 0) && isSameMachine(recordedMachineFor(row, report), machineOf(report));
}

function record(tx: Tx, agentId: string, row: AgentRecord, report: Report): void {
  const machine = machineOf(report);
  const hasTasks = mayRunTasks(report);
  const isRecorded = duplicatesOf(row).some((each) => each.isListed && each.hasTasks === hasTasks && isOn(row, each, machine));
  const others = otherDuplicates(row, machine);
  if (isRecorded || others.length >= MAX_DUPLICATES) return;
  tx.put({ table: "agents", id: agentId, record: { ...row, duplicates: listOf([...others, { machine, hasTasks, isListed: true }]) } });
}

function mayRunTasks({ listed, held, tasks }: Report): boolean {
  return listed ? held.some(({ state, unstarted }) => !unstarted && !isTerminal(state as TaskState)) : (tasks?.count ?? 0) > 0;
}

/** The duplicates once this report is admitted. A machine that loses the identity to a reclaim is refused if it ever returns. */
export function duplicatesAfter(row: AgentRecord, report: Report): AgentRecord["duplicates"] {
  const [previous, machine] = [recordedMachineFor(row, report), machineOf(report)];
  if (report.isReclaiming !== true && isSameMachine(previous, machine)) return row.duplicates;
  const isDisplaced = report.isReclaiming === true && !isSameMachine(previous, machine);
  const displaced = isDisplaced ? [{ machine: previous, hasTasks: false, isListed: false }] : [];
  return listOf([...otherDuplicates(row, machine), ...displaced].slice(-MAX_DUPLICATES));
}

/** A clone that registers as a new agent is no longer a duplicate. */
export function forgetMachine({ tables: { agents } }: MasterState, tx: Tx, report: Report): void {
  const machine = machineOf(report);
  const searched = agents.duplicated.values().take(MAX_SEARCHED);
  const id = searched.find((each) => duplicatesOf(agents.get(each)!).some((duplicate) => isOn(agents.get(each)!, duplicate, machine)));
  if (id === undefined) return;
  const row = agents.get(id)!;
  tx.put({ table: "agents", id, record: { ...row, duplicates: listOf(otherDuplicates(row, machine)) } });
}

function otherDuplicates(row: AgentRecord, machine: MachineIdentity): Duplicate[] {
  return duplicatesOf(row).filter((each) => !isOn(row, each, machine));
}

/** Clones that have kept the original's fingerprint differ only in their addresses. */
function isOn(row: AgentRecord, { machine: refused }: Duplicate, machine: MachineIdentity): boolean {
  if (refused === undefined) return false;
  return refused.fingerprint === row.machine?.fingerprint ? refused.address === machine.address : isSameMachine(refused, machine);
}

function duplicatesOf(row: AgentRecord): readonly Duplicate[] {
  return row.duplicates?.machines ?? [];
}

function listOf(machines: Duplicate[]): AgentRecord["duplicates"] {
  return machines.length === 0 ? undefined : { machines };
}
