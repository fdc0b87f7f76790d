/** The agent's decisions about the cluster network (19.5). */
import type { NetworkUpdate } from "../../wire/gen/mesarch/v1/network.ts";
import type { Membership } from "../interfaces/network-host.ts";
import { CLUSTER_NETWORK, contains, parseAddress, SUBNET_SIZE, subnetText } from "../model/cluster-network.ts";
import { orderKill } from "./launches.ts";
import { type AgentState, livingIn } from "./state.ts";
import type { Step } from "./step.ts";

export function membershipAfter(before: Membership | undefined, { settings, assignment }: NetworkUpdate): Membership | undefined {
  if (settings === undefined || assignment?.subnet === 0) return undefined;
  if (assignment === undefined) {
    if (before?.settings.range !== settings.range) return undefined;
    return before.settings.port === settings.port && before.settings.mtu === settings.mtu ? before : { ...before, settings };
  }
  const routes = new Map(assignment.isComplete ? [] : before?.routes);
  for (const [index, subnet] of assignment.subnets.entries()) {
    const endpoint = assignment.endpoints[index] ?? 0;
    if (endpoint === 0) routes.delete(subnet);
    else routes.set(subnet, endpoint);
  }
  return { settings, subnet: assignment.subnet, routes };
}

/** Kills the tasks with an address in the subnet. Their frameworks would otherwise send clients to another agent's containers. */
export function subnetLost(state: AgentState, step: Step, subnet: number): void {
  const reason = `its agent no longer has the subnet ${subnetText(subnet)} of the cluster network`;
  for (const run of state.runs.values()) {
    const addresses = run.networks?.find(({ name }) => name === CLUSTER_NETWORK)?.ipAddresses ?? [];
    if (!addresses.some(({ ipAddress = "" }) => contains({ start: subnet, size: SUBNET_SIZE }, parseAddress(ipAddress) ?? 0))) continue;
    for (const task of livingIn(run)) orderKill(state, step, task, { reason });
  }
}
