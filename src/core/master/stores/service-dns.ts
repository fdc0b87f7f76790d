/** Lists the DNS servers and APIs of the framework `services` for agents. The lists are only in the leader's memory. */
import { DNS_SERVER_LABEL, parseDnsServerLabel } from "../../model/network/service-dns.ts";
import { clusterStoreLimits } from "../../model/bounds/store-limits.ts";
import type { MasterState } from "../state/state.ts";
import type { Input, SubscriptionId } from "../step/input.ts";

const FRAMEWORK_NAME = "services";

/** Call it after the subscription of an instance. Every container trusts these servers, so the name must be bound to the caller (6.12). */
export function addDnsServer(state: MasterState, { call, caller, subscription, instance }: Extract<Input, { kind: "subscribe" }>): void {
  const { name, labels, principal: claimed } = call.subscribe!.frameworkInfo!;
  const bound = state.policy.trustedFrameworks?.get(FRAMEWORK_NAME);
  const isTrusted = bound === undefined ? caller.kind === undefined : bound === (caller.principal || claimed);
  if (name !== FRAMEWORK_NAME || !isTrusted) return;
  const server = parseDnsServerLabel(labels?.labels.find(({ key }) => key === DNS_SERVER_LABEL)?.value ?? "");
  const { dnsServers, servicesApis } = state.instances;
  if (server !== undefined && dnsServers.size <= 1 + clusterStoreLimits.standbys) dnsServers.set(subscription, server);
  const url = instance?.address ?? "";
  if (/^https?:\/\//.test(url)) servicesApis.set(subscription, { url, principal: caller.principal });
  publish(state);
}

export function removeDnsServer(state: MasterState, subscription: SubscriptionId): void {
  const { dnsServers, servicesApis } = state.instances;
  const hadServer = dnsServers.delete(subscription);
  if (servicesApis.delete(subscription) || hadServer) publish(state);
}

/** The last list stays while no instance is connected, so that a new agent already knows where the framework will return. */
function publish({ instances, subscriptions }: MasterState): void {
  const { dnsServers, servicesApis, standbys } = instances;
  for (const id of dnsServers.keys()) if (!subscriptions.byId.has(id) && !standbys.has(id)) dnsServers.delete(id);
  if (dnsServers.size > 0) instances.serviceDns = { servers: [...dnsServers.values()] };
  for (const id of servicesApis.keys()) if (!subscriptions.byId.has(id) && !standbys.has(id)) servicesApis.delete(id);
  const apis = Array.from(servicesApis, ([id, api]) => ({ ...api, isActive: subscriptions.byId.has(id) }));
  if (apis.length > 0) instances.servicesInstances = { instances: apis.sort((a, b) => Number(b.isActive) - Number(a.isActive)) };
}
