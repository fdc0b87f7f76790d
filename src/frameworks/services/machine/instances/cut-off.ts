/** Applies the masters' list of failed links to discovery (29.4). It stops and replaces no instance. */
import { CLUSTER_NETWORK } from "../../../../core/model/network/cluster-network.ts";
import type { Status } from "../../../../sdk/index.ts";
import type { App } from "../../definitions/app.ts";
import { backendsChanged } from "../feature.ts";
import type { Service, State } from "../state.ts";
import type { Instance } from "./instance-state.ts";
import { awaitsPort, survivesDisk } from "./listing.ts";
import { ownedOrphans } from "./orphan-traffic.ts";

export type FailedLinks = NonNullable<NonNullable<Status["faults"]>["links"]>;

export class KnownLinks {
  failed: FailedLinks | undefined;
  /** Whether this term has read the list. */
  isRead: boolean = false;
}

export function setFailedLinks(state: State, failed: FailedLinks | undefined): void {
  const known = state.of(KnownLinks);
  const affected = [...(known.failed?.cutOff ?? []), ...(failed?.cutOff ?? [])];
  known.failed = failed;
  known.isRead = true;
  for (const { service } of affected.flatMap(({ agentId }) => [...state.instances.byAgent.get(agentId)])) {
    state.dirty.add(service);
    backendsChanged(state, service.record.id);
  }
}

/** Marks the instances on hosts that most peers cannot reach, if the service has others that serve. */
export function reviewCutOff(state: State, service: Service): void {
  const hosts = state.of(KnownLinks).failed?.cutOff ?? [];
  const isAffected = ({ app, record }: Instance): boolean => isOnCutOffHost(state, record.launch?.agentId) && isInClusterNetwork(app);
  const hasOthers = hosts.length > 0 && service.instances.values().some((each) => each.isReady && !awaitsPort(each) && !isAffected(each));
  for (const instance of service.instances.values()) instance.isCutOff = hasOthers && isAffected(instance);
}

export function isInClusterNetwork({ networks }: App): boolean {
  return networks.some(({ name }) => name === CLUSTER_NETWORK);
}

export function isOnCutOffHost(state: State, agentId: string | undefined): boolean {
  return state.of(KnownLinks).failed?.cutOff.some((host) => host.agentId === agentId) === true;
}

/** Whether most peers cannot reach the instance. Until a new term has read the list, the state at its launch counts. */
export function isBehindCut(state: State, { app, record }: Instance): boolean {
  if (!state.of(KnownLinks).isRead) return record.isLastChoice === true;
  return isOnCutOffHost(state, record.launch?.agentId) && isInClusterNetwork(app);
}

/** The instances of all other indexes count as missing. One that is stopping keeps its index here until it has left its room. */
export function reachableIndexes(state: State, service: Service): Set<number> {
  const { id, owner } = service.record;
  const isReachable = (instance: Instance): boolean =>
    instance.record.launch !== undefined && (!instance.isLost || survivesDisk(instance)) && !isBehindCut(state, instance);
  const recorded = [...service.instances.values()].filter(isReachable).map(({ record }) => record.index);
  const orphans = ownedOrphans(state, id, owner.principal).filter(({ record }) => !isOnCutOffHost(state, record.launch.agentId));
  return new Set([...recorded, ...orphans.map(({ record }) => record.launch.index)]);
}

export function isMissing(state: State, { service, record }: Instance): boolean {
  return !reachableIndexes(state, service).has(record.index);
}
