/** Applies the masters' list of failed links to discovery (29.4). It stops and replaces no instance. */
import { CLUSTER_NETWORK } from "../../../../core/model/network/cluster-network.ts";
import type { Status } from "../../../../sdk/index.ts";
import { backendsChanged } from "../feature.ts";
import type { Service, State } from "../state.ts";
import type { Instance } from "./instance-state.ts";
import { awaitsPort } from "./listing.ts";

export type FailedLinks = NonNullable<NonNullable<Status["faults"]>["links"]>;

export class KnownLinks {
  failed: FailedLinks | undefined;
}

export function setFailedLinks(state: State, failed: FailedLinks | undefined): void {
  const known = state.of(KnownLinks);
  const affected = [...(known.failed?.cutOff ?? []), ...(failed?.cutOff ?? [])];
  known.failed = failed;
  for (const { service } of affected.flatMap(({ agentId }) => [...state.instances.byAgent.get(agentId)])) {
    state.dirty.add(service);
    backendsChanged(state, service.record.id);
  }
}

/** Marks the instances on hosts that most peers cannot reach, if the service has others that serve. */
export function reviewCutOff(state: State, service: Service): void {
  const hosts = state.of(KnownLinks).failed?.cutOff ?? [];
  const isAffected = ({ app, record }: Instance): boolean =>
    hosts.some(({ agentId }) => agentId === record.launch?.agentId) && app.networks.some(({ name }) => name === CLUSTER_NETWORK);
  const hasOthers = hosts.length > 0 && service.instances.values().some((each) => each.isReady && !awaitsPort(each) && !isAffected(each));
  for (const instance of service.instances.values()) instance.isCutOff = hasOthers && isAffected(instance);
}
