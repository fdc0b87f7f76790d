/** What only the leader knows, of streams and offers: views tell it where they are given it, and a standby does without. */
import type { Epoch } from "../../util/base/epoch.ts";
import type { DiskSpace } from "../model/volumes/disk-space.ts";
import type { FrameworkConstraints } from "../model/offers/offer-constraints.ts";
import type { Resources } from "../model/resources/resources.ts";
import type { DiskReport, HostFault, LeftoverTasks } from "../../wire/gen/mesarch/v1/agents.ts";
import type { InverseOffer } from "../../wire/gen/mesos/v1/mesos.ts";

export interface LiveOffer {
  readonly id: string;
  readonly frameworkId: string;
  readonly agentId: string;
  readonly role: string;
  readonly resources: Resources;
}

/** `overdue`: the agent has exceeded the ping timeout, although its host may be running (5.8). `diskFailed`: see 5.9. */
export interface Silence {
  readonly kind: "silent" | "overdue" | "diskFailed";
  /** Monotonic milliseconds. */
  readonly since: number;
}

/** Times are monotonic milliseconds. */
export interface LiveFacts {
  readonly epoch: Epoch;
  readonly leadership: { readonly master: string; readonly address: string; readonly electedAtMs: number };
  readonly startedAt: number;
  /** The same by the wall clock, milliseconds since 1970. */
  readonly startedAtMs: number;
  /** Cluster clock, seconds, at `startedAt`. */
  readonly clockAtStart: number;
  readonly agents: {
    readonly confirmed: ReadonlyMap<string, { readonly confirmedAt: number; readonly greeting?: { readonly protocol: number } }>;
    readonly certificateWarnings: ReadonlyMap<string, string>;
    readonly telemetryFailures: ReadonlyMap<string, string>;
    readonly acceptingAnyIssuer: ReadonlySet<string>;
    readonly fillingDisks: ReadonlyMap<string, readonly DiskSpace[]>;
    isLost(agentId: string): boolean;
  };
  readonly leftovers: ReadonlyMap<string, { readonly groups: readonly LeftoverTasks[] }>;
  readonly hosts: {
    /** Since when an agent has had a late pong, or no stream. */
    readonly suspects: ReadonlyMap<string, number>;
    readonly silences: ReadonlyMap<string, Silence>;
    readonly faults: ReadonlyMap<string, HostFault>;
    readonly diskReports: ReadonlyMap<string, DiskReport>;
    readonly runtimeFailures: ReadonlyMap<string, string>;
  };
  readonly subscriptions: { readonly byFramework: ReadonlyMap<string, LiveSubscription> };
  readonly offers: ReadonlyMap<string, LiveOffer>;
  readonly offersByAgent: ReadonlyMap<string, ReadonlySet<string>>;
  readonly allocator: { talliesOf(frameworkId: string): Iterable<{ readonly role: string; readonly offered: ReadonlyMap<string, number> }> };
  readonly inverseOffers: { ofFramework(frameworkId: string): Iterable<{ readonly message: InverseOffer; readonly isOutstanding: boolean }> };
  readonly stalled: boolean;
  /** Why writes, or launches, are refused; empty while they are not. */
  readonly readOnly: string;
  readonly nearlyFull: string;
}

export interface LiveSubscription {
  readonly since: number;
  readonly capabilities: ReadonlySet<string>;
  readonly constraints: Pick<FrameworkConstraints, "given">;
  readonly offers: ReadonlySet<string>;
}
