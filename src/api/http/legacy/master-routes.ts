/** The master's legacy (v0) endpoints. Read endpoints accept any method, because some clients use POST (Mesos 14.1). */
import { type Call, Call_Type as CallType, Call_UpdateWeights as UpdateWeights } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { Exchange } from "../exchange.ts";
import type { MasterRoute, MasterServices } from "../master-server.ts";
import { JSON_TYPE } from "../media-types.ts";
import { decodeMessage } from "../messages.ts";
import { NotLeading, HttpError } from "../http-error.ts";
import * as maintenance from "./maintenance.ts";
import * as show from "./master-state.ts";
import { pools } from "../../../core/model/bounds/pools.ts";
import { type OperationPath, operationPaths, readOperationForm } from "./operation-forms.ts";
import { quotaCall, showQuotas } from "./quota.ts";

export const legacyRoutes: readonly MasterRoute[] = [
  { path: "/state", by: "leader", answer: show.state },
  { path: "/state-summary", by: "leader", answer: show.summary },
  { path: "/slaves", by: "leader", answer: show.agents },
  { path: "/frameworks", by: "leader", answer: show.frameworks },
  { path: "/tasks", by: "leader", answer: show.tasks },
  { path: "/roles", by: "leader", answer: show.roles },
  { path: "/weights", by: "leader", answer: (exchange, services) => (exchange.method === "PUT" ? setWeights : show.weights)(exchange, services) },
  { path: "/teardown", by: "leader", methods: ["POST"], answer: teardown },
  { path: "/maintenance/schedule", by: "leader", methods: ["GET", "HEAD", "POST"], answer: maintenanceSchedule },
  { path: "/maintenance/status", by: "leader", answer: maintenance.showStatus },
  { path: "/machine/down", by: "leader", methods: ["POST"], answer: setMachinesDown(true) },
  { path: "/machine/up", by: "leader", methods: ["POST"], answer: setMachinesDown(false) },
  ...operationPaths.map((path): MasterRoute => ({ path, by: "leader", methods: ["POST"], answer: applyOperation(path) })),
  { path: "/quota", by: "leader", methods: ["GET", "HEAD", "POST", "DELETE"], answer: quota },
];

async function quota(exchange: Exchange, services: MasterServices): Promise<void> {
  if (exchange.method === "GET" || exchange.method === "HEAD") await showQuotas(exchange, services);
  else await runCommand(exchange, services, await quotaCall(exchange));
}

function applyOperation(path: OperationPath): MasterRoute["answer"] {
  return async (exchange, services) => runCommand(exchange, services, await readOperationForm(path, exchange));
}

async function teardown(exchange: Exchange, services: MasterServices): Promise<void> {
  const form = new URLSearchParams((await exchange.body(pools.smallRequestBytes)).toString());
  const value = form.get("frameworkId");
  if (!value) throw new HttpError(400, "Expecting frameworkId=ID in the body");
  await runCommand(exchange, services, { type: CallType.TEARDOWN, teardown: { frameworkId: { value } } });
}

async function maintenanceSchedule(exchange: Exchange, services: MasterServices): Promise<void> {
  if (exchange.method === "POST") await runCommand(exchange, services, await maintenance.scheduleCall(exchange));
  else await maintenance.showSchedule(exchange, services);
}

function setMachinesDown(down: boolean): MasterRoute["answer"] {
  return async (exchange, services) => runCommand(exchange, services, await maintenance.machinesCall(exchange, down));
}

async function setWeights(exchange: Exchange, services: MasterServices): Promise<void> {
  const infos = Buffer.concat([Buffer.from('{"weight_infos":'), await exchange.body(pools.operatorCallBytes), Buffer.from("}")]);
  await runCommand(exchange, services, {
    type: CallType.UPDATE_WEIGHTS,
    updateWeights: await decodeMessage(exchange, UpdateWeights, JSON_TYPE, infos),
  });
}

async function runCommand(exchange: Exchange, { mesosOperator }: MasterServices, call: Call): Promise<void> {
  const outcome = await mesosOperator.call(call, exchange.caller, exchange.origin);
  if (outcome.kind === "notLeading") throw new NotLeading();
  if (outcome.kind === "status") exchange.answer(outcome.code, outcome.message);
}
