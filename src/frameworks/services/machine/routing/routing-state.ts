/** The part of the machine's state that concerns routes. */
import type { IngressStatus } from "../../../routing/table.ts";
import type { Route } from "../../definitions/routes.ts";
import { Counter, MultiMap } from "../indexes.ts";
import type { AcmeRecord, CertificateRecord, GrantRecord, OrderBudgetRecord, RestoreRecord, StandbyRecord } from "../records.ts";
import { ChangeLog } from "./change-log.ts";
import { ContactClock } from "./contact-clock.ts";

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
  /** From the owner's first route that has TLS. It applies to all routes of the host. */
  readonly tls: Route["tls"];
}

export interface Ingress extends IngressStatus {
  readonly seenAt: number;
  /** -1 until it has applied a table of this term. */
  readonly appliedRevision: number;
}

export interface KnownIngress {
  /** On the contact clock. It is 0 for one that only the stored list has. */
  readonly seenAt: number;
  /** It has reached this term. */
  readonly hasReported: boolean;
  /** When it had been silent for the limit of a drain. */
  leftAt: number | undefined;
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
  /** The number of services with a primary check, by `neighborhoodOf`. */
  readonly primaryChecks = new Counter<string>();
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
  readonly contact: ContactClock = new ContactClock();
  /** Since when ingresses have been able to reach this term. */
  servingSince: number | undefined;
  /** The ids of the services of which this term has seen an instance from before a restore. */
  readonly survivingServices = new Set<string>();
  /** After a restore: when to check again whether all agents have reported. */
  agentCheckAt: number = 0;
  restore: RestoreRecord | undefined;
  acme: AcmeRecord | undefined;
}
