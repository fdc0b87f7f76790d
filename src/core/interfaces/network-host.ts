/** A host's part of the cluster network. It keeps working without the agent process (19.5). */
import type { NetworkSettings } from "../../wire/gen/mesarch/v1/network.ts";
import type { Routes } from "../model/network/cluster-network.ts";

export interface Membership {
  readonly settings: NetworkSettings;
  readonly subnet: number;
  /** Includes the host's own subnet. */
  readonly routes: Routes;
  /** The WireGuard key of each subnet's host, as far as it is known. It is empty unless `settings.isEncrypted` is true. */
  readonly publicKeys?: ReadonlyMap<number, string> | undefined;
  /** From `NetworkUpdate`. It is present whenever `settings.isIsolated` is true. */
  readonly labelKey?: string | undefined;
}

/** Calls must not overlap. An error's message explains to operators why the host cannot provide the network. */
export interface NetworkHost {
  /** The host's IPv4 address, or 0. */
  readonly endpoint: number;
  /** The host's WireGuard key as of the last `check` or `apply`. It is undefined if the host cannot encrypt. */
  readonly publicKey?: string | undefined;
  /** The membership that the previous agent process stored. */
  readonly stored: Membership | undefined;
  /** Rejects if the host cannot join a network with these settings. */
  check(settings: NetworkSettings): Promise<void>;
  /** Rejects if the host cannot isolate containers. */
  checkIsolation(): Promise<void>;
  /** Stores the membership, and makes the kernel match it. Undefined leaves the network. Repeating it repairs what was removed. */
  apply(membership: Membership | undefined): Promise<void>;
}
