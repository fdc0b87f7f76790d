/** Registry rows as the history tells of them, whoever reads the registry. */
import type { Change } from "../../src/core/registry/change.ts";
import { isExecutor } from "../../src/core/registry/tables.ts";
import { stateName } from "../../src/core/model/task-state.ts";
import type { TaskStateName } from "../../src/sdk/index.ts";
import { epochText, NO_EPOCH } from "../../src/util/base/epoch.ts";
import type { OperatorEvent } from "../../src/wire/gen/mesarch/v1/operator.ts";
import type { FrameworkRecord, TaskRecord, AgentRecord, HistoryRecord, LeaderRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import { ExecutorInfo_Type as ExecutorType, type Resource, type TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import type { Amounts, EventOf, LeadershipRow, RowChange } from "./event.ts";
import { operationRow, reservedAmountsOf, unreservedOf, volumesOf } from "./reservations.ts";

export function rowChange({ table, id, record }: Change): RowChange {
  switch (table) {
    case "frameworks":
      return { table: "framework", id, ...(record && { standing: frameworkStanding(record) }) };
    case "agents":
      return { table: "agent", id, ...(record && agentRow(record)) };
    case "tasks":
      if (record !== undefined && isExecutor(record)) return { table: "executor", id, executor: executorRow(record) };
      return { table: "task", id, ...(record && { task: taskRow(record) }) };
    case "history":
      return { table: "history", id, ...(record && { task: historyRow(record) }) };
    case "leaders":
      return { table: "leader", id, ...(record && { leadership: leadershipRow(record) }) };
    case "weights":
      return { table: "weight", id, ...(record && { weight: record.weight }) };
    case "operations":
      return { table: "operation", id, ...(record && { operation: operationRow(record) }) };
    case "quota":
      return { table: "quota", id, ...(record && { limits: Object.fromEntries(record.quotas.map(({ role, limits }) => [role, inThousandths(limits)])) }) };
    case "owners":
    case "stores":
    case "storeEntries":
    case "maintenance":
    case "meta":
      return { table: "meta", id };
  }
}

/** What an event of the operators' stream tells of one thing; undefined if it is of something else. */
export function newsOf(event: OperatorEvent["event"]): Pick<EventOf<"news">["value"], "table" | "id" | "state"> | undefined {
  if (event?.$case === "task") return { table: "task", id: event.value.record?.launchId ?? "", state: nameOf(event.value.shownState) };
  if (event?.$case === "agent" && event.value.record !== undefined) return { table: "agent", id: event.value.id, state: agentStanding(event.value.record) };
  if (event?.$case === "framework" && event.value.record !== undefined) return { table: "framework", id: event.value.id, state: frameworkStanding(event.value.record) };
  return undefined;
}

/** In thousandths; what cannot be read counts for nothing, since the product refuses it. */
export function amountsOf(resources: readonly Resource[]): Amounts {
  const amounts: Record<string, number> = {};
  for (const { name, scalar, shared } of resources) {
    // Any number of offers and tasks may have a shared volume.
    if (shared === undefined && scalar !== undefined && name !== undefined) amounts[name] = (amounts[name] ?? 0) + Math.round((scalar.value ?? 0) * 1_000);
  }
  return amounts;
}

function inThousandths(amounts: Readonly<Record<string, number>>): Amounts {
  return Object.fromEntries(Object.entries(amounts).map(([name, amount]) => [name, Math.round(amount * 1_000)]));
}

function agentRow(record: AgentRecord): Omit<Extract<RowChange, { table: "agent" }>, "table" | "id"> {
  const { reservations, drain, network, hold } = record;
  return {
    ...(hold !== undefined && { hold: { framework: hold.frameworkId, ids: hold.claimIds, priority: hold.priority } }),
    ...(network !== undefined && network.subnet !== 0 && { route: [network.subnet, network.endpoint] as const }),
    standing: agentStanding(record),
    active: !record.deactivated,
    term: record.term,
    total: amountsOf(record.info?.resources ?? []),
    ...(reservations !== undefined && { generation: reservations.generation, reserved: reservedAmountsOf(reservations.resources) }),
    ...(drain !== undefined && { drain: drain.drained ? "drained" : "draining" }),
  };
}

function taskRow(record: TaskRecord) {
  const resources = record.info?.resources ?? [];
  const { role } = record;
  const volumes = volumesOf(resources);
  return {
    task: record.info?.taskId?.value ?? "",
    framework: record.frameworkId,
    agent: record.agentId,
    state: nameOf(record.state),
    latest: nameOf(record.latestState),
    seq: record.seq,
    uuid: Buffer.from(record.uuid).toString("hex"),
    killed: record.kill !== undefined,
    settled: record.settled,
    resources: amountsOf(record.info?.resources ?? []),
    ...(record.runId !== undefined && { executor: record.runId }),
    ...(record.group !== undefined && { group: record.group.id }),
    ...(record.kill?.draining === true && { evicted: true as const }),
    ...priorityFields(record),
    ...(role !== "*" && role !== "" && { role, unreserved: amountsOf(unreservedOf(resources)) }),
    ...(volumes.length > 0 && { volumes }),
  };
}

function executorRow(record: TaskRecord) {
  return {
    executor: record.info?.executor?.executorId?.value ?? "",
    hasProcess: record.info?.executor?.type !== ExecutorType.DEFAULT,
    framework: record.frameworkId,
    agent: record.agentId,
    state: nameOf(record.state),
    latest: nameOf(record.latestState),
    killed: record.kill !== undefined,
    ...(record.kill?.draining === true && { evicted: true as const }),
    ...priorityFields(record),
    resources: amountsOf(record.info?.resources ?? []),
  };
}

function priorityFields({ kill, info, priority = info?.priority }: TaskRecord): { preempted?: true; priority?: string } {
  return { ...(kill?.preemption !== undefined && { preempted: true }), ...(priority !== undefined && { priority }) };
}

function historyRow({ task }: HistoryRecord) {
  return {
    launch: task?.launchId ?? "",
    task: task?.info?.taskId?.value ?? "",
    framework: task?.frameworkId ?? "",
    state: nameOf(task?.state ?? 0),
    ...(task !== undefined && task.latestState !== task.state && { latest: nameOf(task.latestState) }),
  };
}

function frameworkStanding({ standing }: FrameworkRecord): "subscribed" | "disconnected" | "removed" {
  if (standing?.$case === "subscribed") return "subscribed";
  return standing?.$case === "removedAt" ? "removed" : "disconnected";
}

function agentStanding({ standing }: AgentRecord): "in" | "unreachable" | "gone" {
  if (standing?.$case === "unreachableAt") return "unreachable";
  return standing?.$case === "goneAt" ? "gone" : "in";
}

function nameOf(state: number): TaskStateName {
  return stateName(state as TaskState) as TaskStateName;
}

function leadershipRow({ epoch = NO_EPOCH, phases, uncertainMs = 0, stalls }: LeaderRecord): LeadershipRow {
  const failover = { fromMs: 0 - (phases?.loadedMs ?? 0), uncertainMs, toMs: 0 };
  const others = stalls?.listed.map((stall) => ({ fromMs: stall.ledMs, uncertainMs: stall.uncertainMs, toMs: stall.ledMs + stall.durationMs })) ?? [];
  return { epoch: epochText(epoch), gaps: [failover, ...others] };
}
