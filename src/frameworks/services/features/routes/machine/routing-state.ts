/** The part of the machine's state that concerns routes. */
import type { FeedRequest } from "../../../../routing/feed.ts";
import type { IngressStatus } from "../../../../routing/table.ts";
import type { CertificateSource, Route } from "../../../definitions/routes.ts";
import { Counter, MultiMap } from "../../../machine/indexes.ts";
import { ChangeLog } from "./change-log.ts";
import type { AcmeRecord, CertificateRecord, GrantRecord, OrderBudgetRecord, StandbyRecord } from "./routing-records.ts";

export interface Claim {
  readonly serviceId: string;
  readonly principal: string;
  /** Sorts older services first. */
  readonly rank: string;
  readonly route: Route;
}

/** A host name or a public port. */
export interface ClaimedName {
  /** Ordered by rank. The first one decides the owner. */
  readonly claims: readonly Claim[];
  readonly principal: string;
  /** From the owner's first route that has a certificate. It applies to all routes of the host. */
  readonly tls: CertificateSource | undefined;
}

export interface Ingress extends IngressStatus, Pick<FeedRequest, "saved"> {
  readonly seenAt: number;
  /** -1 until it has applied a table of this term. */
  readonly appliedRevision: number;
  /** The same for the table from which it would restart, and the time at which that was first reported. */
  readonly savedTable: { readonly revision: number; readonly reportedAt: number };
}

export interface KnownIngress {
  /** On the contact clock. It is 0 for one that only the stored list has. */
  readonly seenAt: number;
  /** It has reached this term. */
  readonly hasReported: boolean;
  /** When it had been silent for the limit of a drain. */
  leftAt: number | undefined;
  /** It has kept a hold from ending since it left. */
  isHolding?: boolean;
}

/** See known-ingresses.ts. */
export class KnownIngresses {
  /** By `ingressKey`, least recently seen first. */
  readonly byKey = new Map<string, KnownIngress>();
  /** This term began with a complete list. */
  wasLoaded: boolean = false;
  /** This term began with a service that has or had routes. */
  hadRoutes: boolean = false;
  /** It differs from the stored list. */
  isChanged: boolean = true;
  /** The size of the stored record with its padding, or 0. */
  recordBytes: number = 0;
}

export class RoutingState {
  readonly log: ChangeLog = new ChangeLog();
  /** By `claimedName`. */
  readonly names = new Map<string, ClaimedName>();
  readonly claimsByService = new Map<string, readonly Claim[]>();
  /** By principal. */
  readonly routeCounts = new Counter<string>();
  /** The routes with `basicAuth`, by principal. */
  readonly passwordRouteCounts = new Counter<string>();
  /** By the key of the secret's record. */
  readonly hostsBySecret = new MultiMap<string, string>();
  /** The ids of the services with `basicAuth`, by the key of the secret's record. */
  readonly servicesByPasswords = new MultiMap<string, string>();
  /** The hosts with `tls: auto`. */
  readonly acmeHosts = new Set<string>();
  /** By host. */
  readonly certificates = new Map<string, CertificateRecord>();
  /** The hosts that have a certificate's record but no longer need it, oldest first. */
  readonly unusedCertificates = new Set<string>();
  /** By source. */
  readonly standbys = new Map<string, readonly StandbyRecord[]>();
  /** By principal. */
  readonly orderBudgets = new Map<string, OrderBudgetRecord>();
  /** By token. They are not stored: the next term begins a new order. */
  readonly challenges = new Map<string, string>();
  /** By target. */
  readonly grants = new Map<string, GrantRecord>();
  /** One for each change of a grant that is in progress. It is true for the routes that a principal can no longer claim. */
  readonly withdrawals = new Set<(principal: string, route: Route) => boolean>();
  /** By the id of the process, least recently seen first. */
  readonly ingresses = new Map<string, Ingress>();
  readonly known: KnownIngresses = new KnownIngresses();
  acme: AcmeRecord | undefined;
  /** See `FeedPage`. Undefined until an ingress has asked for it. */
  traceKey: string | undefined;
}
