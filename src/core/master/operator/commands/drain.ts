/** Commands that start and cancel the drain of an agent (17.4). */
import type { DrainAgent } from "../../../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord } from "../../../../wire/gen/mesarch/v1/registry.ts";
import { type Call_DrainAgent, Call_Type as CallType } from "../../../../wire/gen/mesos/v1/master/master.ts";
import { maintenanceLimits } from "../../../model/machines.ts";
import { frameworksOn, movesTasks } from "../../../registry/agent-maintenance.ts";
import { drainInEffect } from "../../../registry/held-maintenance.ts";
import { findKey } from "../../../registry/lookup.ts";
import { machineText } from "../../../validation/maintenance.ts";
import { frameworkAddress } from "../../../views/framework-address.ts";
import type { MasterState } from "../../state/state.ts";
import { requestReview } from "../../state/review-queue.ts";
import { type DrainOptions, startDrain } from "../../maintenance/drain.ts";
import * as notices from "../../outbound/operator-events.ts";
import { badRequest, type CommandEntry, done, refuse, type Rejection, unknownId } from "../command.ts";

const UNKNOWN_AGENT = badRequest("Unknown agent");

export interface DrainArgs extends DrainAgent, Pick<DrainOptions, "safe"> {
  /** Mesos does not drain an agent whose machine is in the maintenance schedule. */
  readonly unlessScheduled: boolean;
}

export const drainAgent: CommandEntry<"drainAgent", DrainArgs> = {
  fromGrpc: (request, tables) => ({ ...request, agentId: findKey(tables.agents, request.agentId) ?? request.agentId, unlessScheduled: false }),
  fromMesos: { [CallType.DRAIN_AGENT]: (call) => mesosDrain(call.drainAgent ?? {}) },
  permissions: ({ markGone }) => (markGone ? [["drainAgent"], ["markAgentGone"]] : [["drainAgent"]]),
  run(state, tx, args) {
    const { agentId } = args;
    const row = state.tables.agents.get(agentId);
    if (args.deadlineMs > maintenanceLimits.drainMs) return refuse("invalid", "'deadline_ms' is longer than a year");
    if (row === undefined) return unknownId("agent", agentId, UNKNOWN_AGENT);
    if (row.standing?.$case === "goneAt") return done(`agent ${agentId} had already been marked as gone`, UNKNOWN_AGENT);
    const machine = args.unlessScheduled ? state.tables.maintenance.schedule.ofAgent(row)?.machine : undefined;
    if (machine !== undefined) return refuse("invalid", `Agent ${agentId} is part of a maintenance schedule under ${machineText(machine)}`);
    const unsafe = args.safe && safeDrainError(state, agentId, row);
    if (unsafe !== undefined) return refuse("conflict", unsafe);
    startDrain(state, tx, agentId, row, args);
    return done(`agent ${agentId} is ${drainInEffect(state.tables, row)?.drained === true ? "drained" : "draining"}`);
  },
};

export const drainAgentSafely: CommandEntry<"drainAgentSafely", DrainArgs> = {
  fromGrpc: ({ stopImmovable, ...request }, tables) => ({ ...drainAgent.fromGrpc(request, tables), safe: { stopImmovable } }),
  permissions: drainAgent.permissions,
  run: (...args) => drainAgent.run(...args),
};

export const cancelDrain: CommandEntry<"cancelDrain"> = {
  fromGrpc: ({ agentId }, tables) => ({ agentId: findKey(tables.agents, agentId) ?? agentId }),
  permissions: () => [["drainAgent"]],
  run(state, tx, { agentId }) {
    const row = state.tables.agents.get(agentId);
    if (row === undefined) return unknownId("agent", agentId);
    if (row.standing?.$case === "goneAt") return refuse("conflict", `agent ${agentId} has already been marked as gone, which is permanent`);
    if (row.drain === undefined) return done(`agent ${agentId} is not draining`);
    tx.put({ table: "agents", id: agentId, record: { ...row, drain: undefined } });
    notices.agent(state, tx, agentId);
    requestReview(state, agentId, tx.now);
    return done(`the drain of agent ${agentId} is cancelled; the agent stays deactivated`);
  },
};

function safeDrainError({ tables, policy }: MasterState, agentId: string, row: AgentRecord): string | undefined {
  const drain = drainInEffect(tables, row);
  if (drain?.drained === false && drain.safe === undefined) {
    return `agent ${agentId} already has a drain that kills its tasks; to replace it, first run: mesarch agent drain ${agentId} --cancel`;
  }
  const services = frameworkAddress(tables, policy, {}, "services");
  const id = services.ok ? services.value.frameworkId : "";
  if (!frameworksOn(tables, agentId).has(id) || movesTasks(tables, id)) return undefined;
  return "the services framework is too old for a safe drain, which would kill its instances: upgrade it first";
}

function mesosDrain({ agentId, maxGracePeriod, markGone = false }: Call_DrainAgent): DrainArgs | Rejection {
  const maxGraceMs = maxGracePeriod && Number(maxGracePeriod.seconds ?? 0) * 1000 + Math.floor((maxGracePeriod.nanos ?? 0) / 1e6);
  if (maxGraceMs !== undefined && maxGraceMs < 0) return refuse("invalid", "'drain_agent.max_grace_period' is negative");
  return { agentId: agentId?.value ?? "", maxGraceMs, markGone, deadlineMs: 0, unlessScheduled: true };
}
