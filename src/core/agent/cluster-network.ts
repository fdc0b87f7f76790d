/** The agent's decisions about the cluster network (19.5). */
import { sameContent } from "../../util/base/same-content.ts";
import type { NetworkAssignment, NetworkUpdate } from "../../wire/gen/mesarch/v1/network.ts";
import type { Membership } from "../interfaces/network-host.ts";
import {
  CLUSTER_NETWORK,
  contains,
  isPublicKey,
  keyHash,
  parseAddress,
  routeHash,
  type Routes,
  SUBNET_SIZE,
  subnetText,
} from "../model/network/cluster-network.ts";
import { orderKill } from "./launches.ts";
import { type AgentState, livingIn } from "./state.ts";
import type { Step } from "./step.ts";

/** Fills in what the update leaves unchanged, so that only an explicit `false` ends isolation or encryption (19.7). */
export function completeUpdate(before: NetworkUpdate | undefined, update: NetworkUpdate): NetworkUpdate {
  if (update.settings === undefined) return {};
  const { range, port, mtu } = update.settings;
  const isIsolated = update.settings.isIsolated ?? before?.settings?.isIsolated;
  const isEncrypted = update.settings.isEncrypted ?? before?.settings?.isEncrypted;
  const labelKey = isIsolated === true ? (update.labelKey ?? before?.labelKey) : undefined;
  return { settings: { range, port, mtu, isIsolated, isEncrypted }, assignment: update.assignment, labelKey };
}

export function membershipAfter(before: Membership | undefined, update: NetworkUpdate): Membership | undefined {
  const { settings, assignment, labelKey } = completeUpdate(before, update);
  if (settings === undefined || assignment?.subnet === 0) return undefined;
  // No rules can be made without the key. The agent reports a problem until it has one.
  if (settings.isIsolated === true && labelKey === undefined) return before;
  if (assignment === undefined) {
    if (before?.settings.range !== settings.range) return undefined;
    if (sameContent(before.settings, settings) && before.labelKey === labelKey) return before;
    return { ...before, settings, labelKey, publicKeys: settings.isEncrypted === true ? before.publicKeys : undefined };
  }
  const routes = new Map(assignment.isComplete ? [] : before?.routes);
  for (const [index, subnet] of assignment.subnets.entries()) {
    const endpoint = assignment.endpoints[index] ?? 0;
    if (endpoint === 0) routes.delete(subnet);
    else routes.set(subnet, endpoint);
  }
  const publicKeys = settings.isEncrypted === true ? publicKeysAfter(before, routes, assignment) : undefined;
  return { settings, subnet: assignment.subnet, routes, labelKey, publicKeys };
}

/** A leader that does not know a key cannot remove it. The key ends with its route, or when that leads to another host (26.3). */
function publicKeysAfter(before: Membership | undefined, routes: Routes, { subnets, publicKeys }: NetworkAssignment): Map<number, string> {
  const keys = new Map(before?.publicKeys?.entries().filter(([subnet]) => routes.get(subnet) === before.routes.get(subnet)));
  for (const [index, subnet] of subnets.entries()) {
    const key = publicKeys[index];
    if (isPublicKey(key) && routes.has(subnet)) keys.set(subnet, key);
  }
  return keys;
}

/** If it equals the leader's digest, the leader need not send any route (19.4). */
export function routesDigest(membership: Membership | undefined): number {
  let digest = 0;
  for (const [subnet, endpoint] of membership?.routes ?? []) digest += routeHash(subnet, endpoint);
  for (const [subnet, key] of membership?.publicKeys ?? []) digest += keyHash(subnet, key);
  return digest;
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
