/** The state of each framework's instances that exists only in the leader's memory (18.5). */
import type { ServiceDns, ServiceDnsServer, ServicesInstance, ServicesInstances } from "../../../wire/gen/mesarch/v1/service_dns.ts";
import { clusterStoreLimits } from "../../model/bounds/store-limits.ts";
import type { SubscriptionId } from "../step/input.ts";
import type { Newcomers } from "./newcomers.ts";

export interface InstanceGroup {
  /** When the active instance was last known to be alive, on both clocks. Undefined until it has reached this leader. */
  heardAt: { readonly listening: number; readonly monotonic: number } | undefined;
  /** The master does not read the active instance's stream at the moment (3.18), so its silence means nothing. */
  isPaused: boolean;
  /** The active instance closed its stream, or its host did. */
  isClosed: boolean;
  /** The streams of the standbys, by instance id. */
  readonly standbys: Map<string, SubscriptionId>;
}

export class Instances {
  /** The store and the instance id of each standby's stream. */
  readonly standbys = new Map<SubscriptionId, { readonly storeId: string; readonly instanceId: string }>();
  readonly dnsServers = new Map<SubscriptionId, ServiceDnsServer>();
  /** The list for agents. It is replaced, never modified. */
  serviceDns: ServiceDns | undefined;
  readonly servicesApis = new Map<SubscriptionId, Omit<ServicesInstance, "isActive">>();
  /** The list for agents. It is replaced, never modified. */
  servicesInstances: ServicesInstances | undefined;
  readonly writeAllowances: Newcomers = new Map();
  etcdQuotaBytes: number = clusterStoreLimits.defaultQuotaBytes;
  readonly #groups = new Map<string, InstanceGroup>();

  of(storeId: string): InstanceGroup {
    let group = this.#groups.get(storeId);
    if (group === undefined) {
      group = { heardAt: undefined, isPaused: false, isClosed: false, standbys: new Map() };
      this.#groups.set(storeId, group);
    }
    return group;
  }

  /** The store must have no standbys. */
  forget(storeId: string): void {
    this.#groups.delete(storeId);
  }
}
