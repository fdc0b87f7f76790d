/** Counters for the metrics of this leadership. Like events, changes of tasks and agents are derived from the rows that a step wrote. */
import { isTerminal } from "../../model/task-state.ts";
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Call_Type as CallType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { count } from "../../registry/count.ts";
import { isExecutor } from "../../registry/indexes.ts";
import type { Input } from "../step/input.ts";
import type { Output } from "../step/output.ts";
import type { MasterState } from "./state.ts";
import type { Tx } from "../step/tx.ts";
import { countReceived, FrameworkTraffic, type ReceivedName } from "./traffic.ts";

export interface Tallies {
  /** Runs of the allocator. */
  allocations: number;
  /** Agents that became unreachable without ever having contacted this leader. */
  agentsNotRecovered: number;
  /** Tasks that ended, by state. */
  readonly ended: Map<number, number>;
  /** Terminal updates that have a reason, by `<state>/<source>/<reason>` as Mesos spells it. */
  readonly endedBy: Map<string, number>;
  /** Offer operations that ended or were rejected, by `<type>/<state>` as numbers. */
  readonly operations: Map<string, number>;
  readonly received: Map<ReceivedName, number>;
  /** By framework id. An entry is deleted when its framework is removed. */
  readonly frameworks: Map<string, FrameworkTraffic>;
  /** Agents that registered, returned, became unreachable, or were marked gone. */
  readonly agents: Map<"registered" | "returned" | "unreachable" | "gone", number>;
  /** Messages between frameworks, agents and executors, by their Mesos metric name. */
  readonly messages: Map<`${"valid" | "invalid"}_${MessageName}`, number>;
}

export function newTallies(): Tallies {
  return {
    allocations: 0,
    agentsNotRecovered: 0,
    ended: new Map(),
    endedBy: new Map(),
    operations: new Map(),
    received: new Map(),
    frameworks: new Map(),
    agents: new Map(),
    messages: new Map(),
  };
}

export const messageNames = [
  "status_updates",
  "status_update_acknowledgements",
  "operation_status_update_acknowledgements",
  "framework_to_executor_messages",
  "executor_to_framework_messages",
] as const;

type MessageName = (typeof messageNames)[number];

export function countOperation({ operations }: Tallies, type: number | undefined, state: number): void {
  count(operations, `${type}/${state}`, 1);
}

export function countChanges({ tallies }: MasterState, tx: Tx): void {
  for (const [before, { table, id, record }] of tx.changes()) {
    if (table === "frameworks" && (record === undefined || record.standing?.$case === "removedAt")) tallies.frameworks.delete(id);
    if (record === undefined) continue;
    if (table === "tasks") countTask(tallies, before as TaskRecord | undefined, record as TaskRecord);
    else if (table === "agents") {
      const [was, is] = [(before as AgentRecord | undefined)?.standing?.$case, record.standing?.$case];
      if (was === is || is === undefined) continue;
      const what = is === "in" ? (was === undefined ? "registered" : "returned") : is === "goneAt" ? "gone" : "unreachable";
      count(tallies.agents, what, 1);
    }
  }
}

function countTask(tallies: Tallies, before: TaskRecord | undefined, task: TaskRecord): void {
  const hasEnded = isTerminal(task.latestState) && !isTerminal(before?.latestState);
  if (isExecutor(task)) return hasEnded ? count(tallies.received, "exited_executor", 1) : undefined;
  if (hasEnded) countEnd(tallies, task.frameworkId, task.latestState);
  // The terminal status may arrive later than the state, behind updates that are not acknowledged yet.
  if (isTerminal(task.state) && !isTerminal(before?.state) && task.status !== undefined) countReason(tallies, task.status);
}

function countEnd({ ended, frameworks }: Tallies, frameworkId: string, state: number): void {
  count(ended, state, 1);
  const traffic = frameworks.get(frameworkId);
  if (traffic !== undefined) count(traffic.terminalTasks, state, 1);
}

/** Metrics use the names of Mesos' v0 protocol, which has "slave" for "agent". */
function metricNames(type: Readonly<Record<string, number>>): ReadonlyMap<number | undefined, string> {
  return new Map(Object.entries(type).map(([name, number]) => [number, name.toLowerCase().replace("_agent", "_slave")]));
}

const STATE_NAMES = metricNames(TaskState);
const SOURCE_NAMES = metricNames(Source);
const REASON_NAMES = metricNames(Reason);

function countReason({ endedBy }: Tallies, { state, source, reason }: TaskStatus): void {
  const parts = [STATE_NAMES.get(state), SOURCE_NAMES.get(source), REASON_NAMES.get(reason)];
  if (!parts.includes(undefined)) count(endedBy, parts.join("/"), 1);
}

/** Counts the input of a step and the events that it sends. */
export function countTraffic(state: MasterState, input: Input, outputs: readonly Output[]): void {
  const { tallies, subscriptions } = state;
  countReceived(tallies.received, input);
  countMessage(state, input, outputs);
  if (input.kind === "subscribe" || input.kind === "call") {
    const frameworkId = subscriptions.byId.get(input.subscription)?.frameworkId;
    if (frameworkId !== undefined) trafficOf(tallies, frameworkId).countCall(input.call);
  }
  const isAccept = input.kind === "rest" ? input.accept !== undefined : input.kind === "call" && input.call.type === CallType.ACCEPT;
  for (const output of outputs) {
    if (output.kind !== "event") continue;
    const frameworkId = subscriptions.byId.get(output.subscription)?.frameworkId;
    if (frameworkId === undefined) continue;
    trafficOf(tallies, frameworkId).countEvent(output.event);
    const status = output.event.update?.status;
    // A rejected task gets no row, so only its update shows that it ended.
    if (isAccept && status?.source === Source.SOURCE_MASTER && isTerminal(status.state) && status.reason !== Reason.REASON_RECONCILIATION) {
      countEnd(tallies, frameworkId, status.state!);
      countReason(tallies, status);
    }
  }
}

function trafficOf({ frameworks }: Tallies, frameworkId: string): FrameworkTraffic {
  let traffic = frameworks.get(frameworkId);
  if (traffic === undefined) frameworks.set(frameworkId, (traffic = new FrameworkTraffic()));
  return traffic;
}

/** `outputs` are the results of this input. A message counts as invalid if its task is unknown or it could not be forwarded. */
function countMessage({ tables, tallies }: MasterState, input: Input, outputs: readonly Output[]): void {
  const name = nameOf(input);
  if (name === undefined) return;
  const isValid =
    input.kind === "agentUpdate" ? tables.tasks.has(input.update.launchId) : outputs.some(({ kind }) => kind === "agent" || kind === "event");
  count(tallies.messages, `${isValid ? "valid" : "invalid"}_${name}`, 1);
}

function nameOf(input: Input): MessageName | undefined {
  if (input.kind === "agentUpdate") return "status_updates";
  if (input.kind === "agentMessage") return "executor_to_framework_messages";
  if (input.kind !== "call") return undefined;
  if (input.call.type === CallType.ACKNOWLEDGE) return "status_update_acknowledgements";
  return input.call.type === CallType.MESSAGE ? "framework_to_executor_messages" : undefined;
}
