/** Resources, operations and a small cluster for the tests of offer operations. */
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { agentTotal } from "../../../../src/core/master/operations/request.ts";
import type { Output } from "../../../../src/core/master/step/output.ts";
import { type Change, keyPrefixes, type TableName } from "../../../../src/core/registry/change.ts";
import type { Rows } from "../../../../src/core/registry/tables/rows.ts";
import {
  FrameworkInfo_Capability_Type as Capability,
  type Offer_Operation,
  Offer_Operation_Type as Type,
  OperationState,
  type OperationStatus,
  Resource,
  Resource_ReservationInfo_Type as ReservationType,
  type TaskInfo,
  Value_Type,
  Volume_Mode,
} from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as CallType, Event_Type as EventType } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { type FrameworkDouble, scalar, task } from "../kit/framework-double.ts";
import { LiveAgent } from "../kit/live-agent.ts";
import { Scenario, type ScenarioOptions } from "../kit/scenario.ts";

export const ADMIN: Caller = { kind: "admin", principal: "root" };

/** `roles`: the stack of dynamic reservations, outermost first. */
export function reserved(name: string, value: number, roles: readonly string[] = ["db"], principal?: string): Resource {
  const reservations = roles.map((role) => ({ type: ReservationType.DYNAMIC, role, principal }));
  return Resource.fromPartial({ name, type: Value_Type.SCALAR, scalar: { value }, reservations });
}

export function volume(id: string, megabytes: number, principal?: string, disk = reserved("disk", megabytes, ["db"], principal)): Resource {
  return { ...disk, disk: { persistence: { id, principal }, volume: { containerPath: "data", mode: Volume_Mode.RW } } };
}

const withId = (id: string | undefined): Pick<Offer_Operation, "id"> => (id === undefined ? {} : { id: { value: id } });

export const reserve = (resources: Resource[], id?: string, source: Resource[] = []): Offer_Operation => ({
  type: Type.RESERVE,
  reserve: { resources, source },
  ...withId(id),
});
export const unreserve = (resources: Resource[], id?: string): Offer_Operation => ({ type: Type.UNRESERVE, unreserve: { resources }, ...withId(id) });
export const create = (volumes: Resource[], id?: string): Offer_Operation => ({ type: Type.CREATE, create: { volumes }, ...withId(id) });
export const destroy = (volumes: Resource[], id?: string): Offer_Operation => ({ type: Type.DESTROY, destroy: { volumes }, ...withId(id) });
export const grow = (grown: Resource, addition: Resource): Offer_Operation => ({ type: Type.GROW_VOLUME, growVolume: { volume: grown, addition } });
export const shrink = (shrunk: Resource, value: number): Offer_Operation => ({
  type: Type.SHRINK_VOLUME,
  shrinkVolume: { volume: shrunk, subtract: { value } },
});

export function taskOn(id: string, agent: LiveAgent, ...volumes: Resource[]): TaskInfo {
  return task(id, agent.id, { resources: [scalar("cpus", 0.1), scalar("mem", 32), ...volumes] });
}

const CAPABILITIES = [Capability.MULTI_ROLE, Capability.RESERVATION_REFINEMENT, Capability.SHARED_RESOURCES, Capability.PARTITION_AWARE];

export function subscribe(s: Scenario, role = "db", caller?: Caller): FrameworkDouble {
  const info = { roles: [role], failoverTimeout: 1e7, user: "nobody", capabilities: CAPABILITIES.map((type) => ({ type })) };
  return s.subscribe(info, caller && { caller });
}

export function joinAgent(s: Scenario, resources?: string): LiveAgent {
  const agent = new LiveAgent(s, resources);
  agent.connect();
  agent.flush();
  return agent;
}

/** A leader with one agent, and a framework in the role `db` that holds an offer of all of it. */
export function cluster(options?: ScenarioOptions): { s: Scenario; agent: LiveAgent; framework: FrameworkDouble } {
  const s = new Scenario(options);
  const agent = joinAgent(s);
  return { s, agent, framework: subscribe(s) };
}

/** Accepts all outstanding offers, after removing the framework's filters. */
export function operate(framework: FrameworkDouble, ...operations: Offer_Operation[]): { code: number; message: string } {
  framework.call({ type: CallType.REVIVE });
  return framework.operate(operations, [...framework.offers.keys()]);
}

export function statuses(framework: FrameworkDouble): OperationStatus[] {
  return framework.of(EventType.UPDATE_OPERATION_STATUS).map((event) => event.updateOperationStatus!.status!);
}

export function stateName(state: number | undefined): string {
  return Object.entries(OperationState)
    .find(([, value]) => value === state)![0]
    .replace("OPERATION_", "");
}

/** The statuses that arrived since the last call, as `<operation id> <STATE>`. */
export function takeFeedback(framework: FrameworkDouble): string[] {
  const all = statuses(framework).map(({ operationId, state }) => `${operationId?.value} ${stateName(state)}`);
  const taken = takenCounts.get(framework) ?? 0;
  takenCounts.set(framework, all.length);
  return all.slice(taken);
}

const takenCounts = new WeakMap<FrameworkDouble, number>();

export function acknowledge(framework: FrameworkDouble, { agentId, operationId, uuid }: OperationStatus = statuses(framework).at(-1)!): void {
  framework.call({ type: CallType.ACKNOWLEDGE_OPERATION_STATUS, acknowledgeOperationStatus: { agentId, operationId, uuid: uuid?.value } });
}

export function reconcile(framework: FrameworkDouble, ...operations: (readonly [id: string, agentId?: string])[]): void {
  const queries = operations.map(([id, agentId]) => ({ operationId: { value: id }, ...(agentId !== undefined && { agentId: { value: agentId } }) }));
  framework.call({ type: CallType.RECONCILE_OPERATIONS, reconcileOperations: { operations: queries } });
}

/** An operator's command. Returns the operation's state, or `<code>: <message>` for a refusal. */
export function command(s: Scenario, agentId: string, operation: Offer_Operation, caller: Caller = { principal: "" }): string {
  const reply: Output = s.operator({ $case: "applyOperation", value: { agentId, operation } }, caller);
  s.settle();
  if (reply.kind === "operatorRefusal") return `${reply.code}: ${reply.message}`;
  const answer = reply.kind === "operatorReply" ? reply.response.answer : undefined;
  return answer?.$case === "operations" ? stateName(answer.value.operations[0]!.state) : reply.kind;
}

/** The reservations and volumes in the registry. */
export function reservationsOf(s: Scenario, agent: { readonly id: string }): string {
  return agentTotal(s.tables, agent.id).dynamic().toString();
}

const BACKED_UP = (Object.keys(keyPrefixes) as TableName[]).filter((table) =>
  ["frameworks", "agents", "tasks", "history", "operations"].includes(table),
);

export function backUp({ tables }: Scenario): Change[] {
  return BACKED_UP.flatMap((table) => [...(tables[table as "agents"] as Rows<unknown>)].map(([id, record]) => ({ table, id, record }) as Change));
}

/** Replaces the registry by a backup, as `mesarch registry restore` does. An empty backup stands for the loss of etcd. */
export function restore(s: Scenario, backup: readonly Change[]): void {
  for (const { table, id } of backUp(s)) s.tables.apply({ table, id, record: undefined } as Change);
  for (const change of backup) s.tables.apply(change);
  s.failover({ generation: s.state.epoch.generation + 1 });
}

/** Lets the agent and the frameworks connect to a new leader. */
export function reconnect(s: Scenario, agent: LiveAgent, ...frameworks: FrameworkDouble[]): void {
  agent.connect();
  agent.flush();
  for (const framework of frameworks) framework.subscribe();
  s.settle();
}

/** Lets time pass while the agent answers pings. */
export function pass(s: Scenario, agent: LiveAgent, ms: number): void {
  for (let left = ms; left > 0; left -= 30_000) {
    s.advance(Math.min(left, 30_000));
    agent.exchange();
  }
}
