/** Finds the agent of a task, and what permissions about the task are decided by. */
import type { ActionTarget, Policy } from "../authorization/policy.ts";
import type { Caller } from "../model/access/caller.ts";
import { type HostPort, parseHostPort } from "../model/network/host-port.ts";
import { isExecutor, type Tables } from "../registry/tables.ts";
import { canView, taskViewTarget } from "./view-filter.ts";

export interface AgentEndpoint extends HostPort {
  readonly id: string;
  /** The principal of its certificate. Undefined if it has none. */
  readonly principal: string | undefined;
}

export interface TaskSite {
  readonly target: ActionTarget;
  /** The agent's HTTP API. Its port is 0 if that is disabled. Undefined if the agent was removed or marked gone. */
  readonly agent: AgentEndpoint | undefined;
}

/** Returns undefined if the launch is unknown, or hidden from the caller. */
export function taskSite(tables: Tables, policy: Policy, caller: Caller, launchId: string): TaskSite | undefined {
  const record = tables.tasks.get(launchId) ?? tables.history.ofLaunch(launchId)?.task;
  if (record === undefined || isExecutor(record)) return undefined;
  const view = taskViewTarget(tables, record.frameworkId, record.info);
  if (!canView(policy, caller, view)) return undefined;
  const agent = tables.agents.get(record.agentId);
  const address = agent === undefined || agent.standing?.$case === "goneAt" ? undefined : parseHostPort(agent.address);
  return {
    target: { ...view.task, roles: [record.role] },
    agent: address && { id: record.agentId, host: address.host, port: agent!.info?.port ?? 0, principal: agent!.principal },
  };
}
