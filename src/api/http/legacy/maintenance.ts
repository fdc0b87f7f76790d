/** The legacy endpoints `/maintenance/*` and `/machine/*`. They translate to the calls of the operator API (Mesos 14.1). */
import { pools } from "../../../core/model/bounds/pools.ts";
import { ClusterStatus, Schedule } from "../../../wire/gen/mesos/v1/maintenance/maintenance.ts";
import { type Call, Call_StartMaintenance as MachineList, Call_Type as CallType } from "../../../wire/gen/mesos/v1/master/master.ts";
import { encodeJson } from "../../../wire/json/index.ts";
import type { Row } from "../../master/mesos-operator.ts";
import type { Exchange } from "../exchange.ts";
import type { MasterServices } from "../master-server.ts";
import { JSON_TYPE } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { sendJson } from "./json.ts";

export async function showSchedule(exchange: Exchange, services: MasterServices): Promise<void> {
  const windows = (await allRows(exchange, services, "maintenanceSchedule")).flatMap((row) => (row.list === "windows" ? [row.value] : []));
  sendJson(exchange, encodeJson(Schedule, { windows }));
}

export async function showStatus(exchange: Exchange, services: MasterServices): Promise<void> {
  const rows = await allRows(exchange, services, "maintenanceStatus");
  const drainingMachines = rows.flatMap((row) => (row.list === "drainingMachines" ? [row.value] : []));
  const downMachines = rows.flatMap((row) => (row.list === "downMachines" ? [row.value] : []));
  sendJson(exchange, encodeJson(ClusterStatus, { drainingMachines, downMachines }));
}

export async function scheduleCall(exchange: Exchange): Promise<Call> {
  const schedule = await decodeMessage(exchange, Schedule, JSON_TYPE, await exchange.body(pools.operatorCallBytes));
  return { type: CallType.UPDATE_MAINTENANCE_SCHEDULE, updateMaintenanceSchedule: { schedule } };
}

/** The body is an array of machine ids. */
export async function machinesCall(exchange: Exchange, down: boolean): Promise<Call> {
  const body = Buffer.concat([Buffer.from('{"machines":'), await exchange.body(pools.operatorCallBytes), Buffer.from("}")]);
  const machines = await decodeMessage(exchange, MachineList, JSON_TYPE, body);
  return down ? { type: CallType.START_MAINTENANCE, startMaintenance: machines } : { type: CallType.STOP_MAINTENANCE, stopMaintenance: machines };
}

async function allRows(exchange: Exchange, { mesosOperator }: MasterServices, about: "maintenanceSchedule" | "maintenanceStatus"): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const part of await mesosOperator.rows({ about }, exchange.caller)) rows.push(...part);
  return rows;
}
