import type { App } from "../definitions/app.ts";

export interface Settings {
  /** Begins every id that this term creates: 24 characters in the form of a UUID. The first 8 are the store's lineage, the others random. */
  readonly idPrefix: string;
  /** The store's lineage began with a restore of etcd. */
  readonly isRestored?: boolean | undefined;
  /** Needed only to ask about the launches that release 0.2.0 stored. */
  readonly term?: { readonly generation: number; readonly frameworkId: string } | undefined;
  /** The framework's own principal, which its reservations must name. Undefined on a cluster without authentication. */
  readonly principal: string | undefined;
  /** The address and port of the DNS server of this process, if it has one. */
  readonly dnsServer?: string | undefined;
  /** The domain below which containers look up short names. */
  readonly dnsDomain?: string | undefined;
  /** Returns why an uploaded image of the definition is at risk. It affects only views. */
  readonly imageWarning?: ((owner: string, app: App) => string | undefined) | undefined;
  /** Whether only the cluster's hosts may reach private ports. It is true while that is unknown. Default: false. */
  readonly isAccessRestricted?: (() => boolean) | undefined;
  /** Without it, the loss of a host gets no span. */
  readonly exportsSpans?: boolean | undefined;
  /** An instance without checks is ready when it has run this long, so that a command that fails at its start never counts. */
  readonly startupMs: number;
  /** The default of `minReadySeconds` for an update that replaces working instances. */
  readonly minReadyMs: number;
  /** The time between leaving discovery and the kill. Unbound counts whole seconds, so it keeps a DNS answer for up to two. */
  readonly deregistrationMs: number;
  /** The longest time for which a kill waits until the ingresses have finished their requests to the instance. */
  readonly drainMs: number;
  /** An instance that has run this long resets the backoff of its index. */
  readonly stableMs: number;
  /** An instance is replaced when its host has been silent for this long. */
  readonly silenceMs: number;
  /** The rate of those replacements. It is higher in a large cluster; see replacements.ts. */
  readonly replacementsPerSecond: number;
  /** An instance and its replacement both run until the silent host has been back for this long. */
  readonly hostStableMs: number;
  /** An agent that is new, or back from an outage, attracts running instances after this long. */
  readonly rebalanceDelayMs: number;
  /** Instances leave an agent this long before its maintenance window. */
  readonly maintenanceLeadMs: number;
  /** How long the volumes of a removed service are kept. Infinity keeps them until they are purged. */
  readonly volumeRetentionMs: number;
  /** A copy that has been out of service for this long is replaced. A reboot of its host takes less. */
  readonly copyReplacementMs: number;
  /** The versions that a service keeps, in addition to those in use. */
  readonly keptVersions: number;
  readonly capacity: Capacity;
  readonly capacityPerOwner: Capacity;
  /** An owner whose records of all kinds take this much can define nothing more. */
  readonly recordBytesPerOwner: number;
}

/** `objects` are services, groups and secrets. `bytes` counts their stored versions and values. `everyHost` counts the services with that field. */
export type Capacity = Readonly<Record<"objects" | "instances" | "bytes" | "everyHost", number>>;

const MIB = 1024 * 1024;

/** At full capacity the records take about 100 MiB of the store's 128. */
export const defaultSettings: Omit<Settings, "idPrefix" | "principal"> = {
  startupMs: 2_000,
  minReadyMs: 10_000,
  deregistrationMs: 2_500,
  drainMs: 30_000,
  stableMs: 30_000,
  silenceMs: 5_000,
  replacementsPerSecond: 20,
  hostStableMs: 30_000,
  rebalanceDelayMs: 60_000,
  maintenanceLeadMs: 300_000,
  volumeRetentionMs: Infinity,
  copyReplacementMs: 600_000,
  keptVersions: 10,
  capacity: { objects: 10_000, instances: 40_000, bytes: 48 * MIB, everyHost: 200 },
  capacityPerOwner: { objects: 5_000, instances: 20_000, bytes: 24 * MIB, everyHost: 50 },
  recordBytesPerOwner: 48 * MIB,
};
