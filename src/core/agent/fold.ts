/**
 * The journal's meaning: what each record does to the durable part of the state. Used when a record is made and when
 * it is read back, so both agree. `snapshot` is its inverse: the shortest journal with the same meaning (8.3).
 */
import { assert } from "../../util/base/assert.ts";
import { limits } from "../model/bounds/limits.ts";
import { isTerminal } from "../model/task-state.ts";
import type { JournalRecord, KillOrdered, TaskAccepted, UpdateMade } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { type FrameworkInfo, TaskState, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";
import { Resources } from "../model/resources/resources.ts";
import { resourcesOf } from "./admission.ts";
import { type AgentState, type AgentTask, executorKey, hasProcess, isExecutor, isMember, type Run, runIdOf } from "./state.ts";

export function fold(state: AgentState, { record, actedOn, pastOperations }: JournalRecord): void {
  if (actedOn !== undefined) state.actedOn = actedOn;
  if (pastOperations !== undefined) state.reservations.restore(pastOperations);
  switch (record?.$case) {
    case "identity":
      state.identity = record.value;
      return;
    case "accepted":
    case "joined":
      return accepted(state, record.value);
    case "update":
      return updated(state, record.value);
    case "acknowledged":
      return acknowledged(state, record.value.launchId);
    case "forgotten":
      return forgotten(state, record.value.launchId);
    case "kill":
      return killed(state, record.value);
    case "operation":
      return state.reservations.apply(record.value);
    case "operationFinished":
      return state.reservations.finish(record.value);
    case "operations":
      return state.reservations.restore(record.value);
    default:
      // Written by a newer version, which we cannot be sure to obey: never ignored in silence.
      assert(false, "the journal holds a record of an unknown kind");
  }
}

export function snapshot(state: AgentState): JournalRecord[] {
  const operations = state.reservations.snapshot();
  // An agent skips an unknown field, but does not start with an unknown record (13.1).
  const pastOperations = state.reservations.isEmpty ? operations : undefined;
  const records: JournalRecord[] = [
    { record: { $case: "identity", value: state.identity }, actedOn: state.actedOn, ...(pastOperations && { pastOperations }) },
  ];
  const add = (record: JournalRecord["record"]): unknown => records.push({ record });
  if (operations !== undefined && pastOperations === undefined) add({ $case: "operations", value: operations });
  const written = new Map<string, FrameworkInfo>();
  for (const [launchId, task] of state.tasks) {
    const { framework } = task.accepted;
    const asBefore = framework !== undefined && written.get(framework.id?.value ?? "") === framework;
    const accepted = task.heard.length === 0 ? task.accepted : { ...task.accepted, heard: task.heard };
    add(acceptance(asBefore ? asBriefly(accepted, framework) : accepted));
    if (framework !== undefined) written.set(framework.id?.value ?? "", framework);
    const { killGraceMs: graceMs, ownGrace, killReason: reason, takenPorts } = task;
    if (graceMs !== undefined) add({ $case: "kill", value: { launchId, graceMs, reason, takenPorts: [...takenPorts], ownGrace } });
    if (task.acknowledged !== undefined) {
      const uuid = task.acknowledged.status?.uuid ?? new Uint8Array();
      add({ $case: "update", value: task.acknowledged });
      add({ $case: "acknowledged", value: { launchId, uuid } });
    }
    for (const update of task.updates) add({ $case: "update", value: update });
  }
  return records;
}

/** As it is kept: older agents must not take an executor for a task. */
export function acceptance(accepted: TaskAccepted): NonNullable<JournalRecord["record"]> {
  const isOfExecutor = accepted.runId !== undefined || (accepted.task !== undefined && accepted.task.taskId === undefined);
  return { $case: isOfExecutor ? "joined" : "accepted", value: accepted };
}

/** Without what may be large of its framework; an agent that knows no better still gets along with it. */
export function asBriefly(accepted: TaskAccepted, { id, user, capabilities }: FrameworkInfo): TaskAccepted {
  const framework: FrameworkInfo = { id, user, name: "", capabilities, roles: [], offerFilters: {} };
  return { ...accepted, framework, frameworkAsBefore: true };
}

function accepted(state: AgentState, read: TaskAccepted): void {
  const frameworkId = read.framework?.id?.value ?? "";
  const known = state.frameworks.get(frameworkId);
  const record = read.frameworkAsBefore === true && known !== undefined ? { ...read, framework: known.info, frameworkAsBefore: undefined } : read;
  if (record.framework !== undefined) {
    const tasks = known?.info === record.framework ? known.tasks : 0;
    state.frameworks.set(frameworkId, { info: record.framework, tasks: tasks + 1 });
  }
  const run = runOf(state, runIdOf(record));
  const host = record.runId === undefined ? undefined : state.runs.get(record.runId);
  const holder = record.holder === undefined ? undefined : state.tasks.get(record.holder);
  const task: AgentTask = {
    accepted: record,
    run,
    host,
    holder,
    cleared: false,
    given: undefined,
    resources: record.refused ? Resources.none : checkedResources(record),
    heard: [...record.heard],
    updates: [],
    acknowledged: undefined,
    killGraceMs: undefined,
    ownGrace: undefined,
    killReason: undefined,
    takenPorts: [],
    checking: undefined,
    ended: false,
    withdrawn: false,
    retryMs: 0,
  };
  run.tasks.set(record.launchId, task);
  if (holder !== undefined) (holder.guests ??= new Set()).add(task);
  if (isExecutor(task)) {
    run.executor = task;
    if (!hasProcess(run)) run.phase = "running";
    state.executors.set(executorKeyOf(task), run);
  } else if (host !== undefined) {
    addMember(host, task);
  }
  state.tasks.set(record.launchId, task);
  state.digest.add(record.launchId);
  state.used = state.used.add(task.resources.exclusive());
}

function addMember(host: Run, task: AgentTask): void {
  const { group, task: info } = task.accepted;
  const taskId = info?.taskId?.value ?? "";
  const replaced = host.members.get(taskId);
  if (replaced !== undefined) removeFromIndexes(host, replaced);
  host.members.set(taskId, task);
  host.livingMembers.add(task);
  if (group !== undefined) host.groups.set(group.id, (host.groups.get(group.id) ?? new Set<AgentTask>()).add(task));
}

function removeFromIndexes({ livingMembers, groups }: Run, task: AgentTask): void {
  livingMembers.delete(task);
  const { group } = task.accepted;
  if (group === undefined) return;
  groups.get(group.id)?.delete(task);
  if (groups.get(group.id)?.size === 0) groups.delete(group.id);
}

function updated(state: AgentState, update: UpdateMade): void {
  const task = held(state, update.launchId);
  for (const replaced of update.replaces) {
    const at = task.updates.findIndex(({ seq }) => seq === replaced);
    if (at >= 0) task.updates.splice(at, 1);
  }
  task.updates.push(update);
  if (isMember(task)) remember(task, update.status?.uuid);
  const { executor } = task.run;
  if (isMember(task) && executor !== undefined && update.status?.source === Source.SOURCE_EXECUTOR) remember(executor, update.status.uuid);
  if (!isTerminal(update.status?.state ?? TaskState.TASK_STAGING) || task.ended) return;
  task.ended = true;
  task.host?.livingMembers.delete(task);
  release(state, task);
}

/** The oldest goes: an executor says its updates in their order. */
function remember({ heard }: AgentTask, uuid: Uint8Array = new Uint8Array()): void {
  heard.push(uuid);
  if (heard.length > limits.heardUpdates) heard.shift();
}

function acknowledged(state: AgentState, launchId: string): void {
  const task = held(state, launchId);
  task.acknowledged = task.updates.shift() ?? task.acknowledged;
}

function forgotten(state: AgentState, launchId: string): void {
  const task = held(state, launchId);
  if (!task.ended) release(state, task);
  // Operators may look at it for much longer.
  task.updates.splice(0, Infinity, ...task.updates.map(withoutData));
  task.acknowledged &&= withoutData(task.acknowledged);
  state.tasks.delete(launchId);
  const { run, host } = task;
  run.tasks.delete(launchId);
  if (run.tasks.size === 0) state.runs.delete(run.id);
  if (run.executor === task) {
    run.executor = undefined;
    if (state.executors.get(executorKeyOf(task)) === run) state.executors.delete(executorKeyOf(task));
  }
  const taskId = task.accepted.task?.taskId?.value ?? "";
  if (host?.members.get(taskId) === task) host.members.delete(taskId);
  if (host !== undefined) removeFromIndexes(host, task);
  const { group } = task.accepted;
  if (group !== undefined) for (const other of host?.groups.get(group.id) ?? []) leaves(other, group.id);
  state.digest.remove(launchId);
  const frameworkId = task.accepted.framework?.id?.value ?? "";
  const known = state.frameworks.get(frameworkId);
  // One of an older FrameworkInfo does not count.
  if (known === undefined || known.info !== task.accepted.framework) return;
  if (known.tasks === 1) state.frameworks.delete(frameworkId);
  else state.frameworks.set(frameworkId, { ...known, tasks: known.tasks - 1 });
}

/** What a task returned may be large, and its framework has it. */
function withoutData(update: UpdateMade): UpdateMade {
  return update.status?.data === undefined ? update : { ...update, status: { ...update.status, data: undefined } };
}

/** Nobody is to wait for a task of the group that was here, and is forgotten (6.9). */
function leaves(task: AgentTask, groupId: string): void {
  const { accepted } = task;
  const { group } = accepted;
  if (group?.id === groupId) task.accepted = { ...accepted, group: { ...group, size: group.size - 1 } };
}

function killed(state: AgentState, { launchId, graceMs, reason, takenPorts, ownGrace }: KillOrdered): void {
  const task = held(state, launchId);
  if (task.killGraceMs === undefined) Object.assign(task, { killReason: reason, takenPorts });
  if (graceMs < (task.killGraceMs ?? Infinity)) Object.assign(task, { killGraceMs: graceMs, ownGrace });
}

function executorKeyOf({ accepted: { framework, task } }: AgentTask): string {
  return executorKey(framework?.id?.value, task?.executor?.executorId?.value);
}

function runOf({ runs }: AgentState, id: string): Run {
  const known = runs.get(id);
  if (known !== undefined) return known;
  const run: Run = {
    id,
    tasks: new Map(),
    phase: "unstarted",
    cancelling: false,
    failure: undefined,
    executor: undefined,
    members: new Map(),
    livingMembers: new Set(),
    groups: new Map(),
    connection: undefined,
    listenedOnce: false,
    awaited: { until: 0, isSecondHalf: false },
    networks: undefined,
  };
  runs.set(id, run);
  return run;
}

function held(state: AgentState, launchId: string): AgentTask {
  const task = state.tasks.get(launchId);
  assert(task !== undefined, () => `the journal speaks of launch ${launchId}, which is not held`);
  return task;
}

function release(state: AgentState, ended: AgentTask): void {
  const rest = state.used.subtract(ended.resources.exclusive());
  assert(rest !== undefined, () => `launch ${ended.accepted.launchId} ends with more than is in use`);
  state.used = rest;
  ended.holder?.guests?.delete(ended);
}

function checkedResources({ task, launchId }: TaskAccepted): Resources {
  const resources = resourcesOf(task);
  assert(resources.ok, () => `launch ${launchId} was taken with invalid resources`);
  return resources.value;
}
