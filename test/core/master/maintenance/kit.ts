/** Commands and queries of maintenance, for tests on a `Scenario`. */
import { responseOf } from "../../../../src/api/master/mesos-responses.ts";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { fromMilliseconds } from "../../../../src/core/model/duration.ts";
import { runQuery } from "../../../../src/core/views/mesos/queries.ts";
import { viewFilterFor } from "../../../../src/core/views/view-filter.ts";
import type { DrainAgent } from "../../../../src/wire/gen/mesarch/v1/maintenance.ts";
import type { Window } from "../../../../src/wire/gen/mesos/v1/maintenance/maintenance.ts";
import { type Call, Call_Type as CallType, type Response } from "../../../../src/wire/gen/mesos/v1/master/master.ts";
import { type FrameworkInfo, type InverseOffer, type MachineID, type TaskInfo, TaskState } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type as SchedulerCall } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { AgentDouble } from "../kit/agent-double.ts";
import { type FrameworkDouble, task } from "../kit/framework-double.ts";
import { Scenario, type ScenarioOptions } from "../kit/scenario.ts";

export const HOST = { hostname: "host1" };
const OPERATOR: Caller = { principal: "op" };

export interface World {
  readonly s: Scenario;
  readonly agent: AgentDouble;
  readonly framework: FrameworkDouble;
}

/** One agent that runs the task `t`, and whose other resources are offered. */
export function running(info: Partial<FrameworkInfo> = {}, more: Partial<TaskInfo> = {}, options: ScenarioOptions = {}): World {
  const s = new Scenario(options);
  const agent = s.agent();
  const framework = s.subscribe({ failoverTimeout: 3_600, ...info });
  framework.accept([task("t", agent.id, more)], undefined, 0);
  agent.update("t", TaskState.TASK_RUNNING);
  framework.acknowledge();
  s.advance(1_000);
  return { s, agent, framework };
}

export function windowOf(machineIds: MachineID[], startMs = 1_000): Window {
  return { machineIds, unavailability: { start: fromMilliseconds(startMs), duration: fromMilliseconds(60_000) } };
}

/** Returns the status and the message. */
export function mesos(s: Scenario, call: Call, caller = OPERATOR): string {
  const token = s.token();
  const answer = s.step({ kind: "mesosOrder", token, caller, call }).find((each) => each.kind === "mesosAnswer");
  s.settle();
  return `${answer?.code} ${answer?.message}`.trim();
}

export function schedule(s: Scenario, ...windows: Window[]): string {
  return mesos(s, { type: CallType.UPDATE_MAINTENANCE_SCHEDULE, updateMaintenanceSchedule: { schedule: { windows } } });
}

export function down(s: Scenario, ...machines: MachineID[]): string {
  return mesos(s, { type: CallType.START_MAINTENANCE, startMaintenance: { machines } });
}

export function up(s: Scenario, ...machines: MachineID[]): string {
  return mesos(s, { type: CallType.STOP_MAINTENANCE, stopMaintenance: { machines } });
}

/** Returns the message of a gRPC command, after its refusal code if it has one. */
export function grpc(s: Scenario, call: Parameters<Scenario["operator"]>[0], caller = OPERATOR): string {
  const reply = s.operator(call, caller);
  s.settle();
  if (reply.kind === "operatorRefusal") return `${reply.code}: ${reply.message}`;
  if (reply.kind === "operatorReply" && reply.response.answer?.$case === "done") return reply.response.answer.value.message;
  throw new Error(`unexpected reply ${reply.kind}`);
}

export function drain(s: Scenario, agentId: string, options: Partial<DrainAgent> = {}): string {
  return grpc(s, { $case: "drainAgent", value: { agentId, markGone: false, deadlineMs: 0, ...options } });
}

export function query(s: Scenario, about: "maintenanceSchedule" | "maintenanceStatus" | "agents" | "frameworks", caller = OPERATOR): Response {
  const rows = runQuery(s.tables, s.state, { about }, viewFilterFor(s.tables, s.state.policy, caller));
  return responseOf(about, [...rows.filter((row) => row !== undefined)]);
}

export function inverseOffers({ events }: FrameworkDouble): InverseOffer[] {
  return events.flatMap((event) => event.inverseOffers?.inverseOffers ?? []);
}

export function rescinded({ events }: FrameworkDouble): (string | undefined)[] {
  return events.flatMap(({ rescindInverseOffer }) => (rescindInverseOffer === undefined ? [] : [rescindInverseOffer.inverseOfferId?.value]));
}

/** Responds to the latest inverse offer, and returns the status code. */
export function respond(framework: FrameworkDouble, accepts: boolean, refuseSeconds?: number): number {
  const response = { inverseOfferIds: [inverseOffers(framework).at(-1)!.id!], filters: { refuseSeconds } };
  return framework.call(
    accepts
      ? { type: SchedulerCall.ACCEPT_INVERSE_OFFERS, acceptInverseOffers: response }
      : { type: SchedulerCall.DECLINE_INVERSE_OFFERS, declineInverseOffers: response },
  ).code;
}

export function failover({ s, agent, framework }: World): void {
  s.failover();
  agent.connect();
  framework.subscribe();
  s.settle();
}
