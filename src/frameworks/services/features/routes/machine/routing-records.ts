/**
 * The stored records of routes, as JSON under these keys.
 *
 *     ingresses/known            IngressesRecord; releases up to 0.4.0 ignore it
 *     grant/<target>             GrantRecord; release 0.2.0 ignores this key and the next two
 *     acme/settings              AcmeRecord, encrypted
 *     certificate/<host>         CertificateRecord, encrypted; written before each order, and after it
 *     standby/<digest>           StandbyRecord, encrypted; releases up to 0.3.0 ignore this key and the next
 *     orders/<owner>             OrderBudgetRecord
 */
import type { Certificate } from "../../../../routing/table.ts";
import type { GrantView } from "../../../views.ts";

export interface GrantRecord extends GrantView {
  /** Undefined for a domain. */
  readonly ports?: readonly [first: number, last: number] | undefined;
}

export interface AcmeRecord {
  /** Changes whenever the settings are stored. */
  readonly id: string;
  readonly directory: string;
  readonly email?: string | undefined;
  /** PEM. If set, only these roots are trusted for the directory's server. */
  readonly trustedRoots?: string | undefined;
  readonly accountKey: string;
  /** Applies to all orders. */
  readonly limit?: AuthorityLimit | undefined;
}

/** The authority has asked for a pause. */
export interface AuthorityLimit {
  readonly directory: string;
  readonly until: number;
  readonly reason: string;
  /** The domain that the authority named. The limit then concerns only new certificates in that domain. */
  readonly domain?: string | undefined;
}

export type OrderKind = "renewal" | "other";

export interface OrderBudgetRecord {
  readonly principal: string;
  /** The buckets are full again when the ACME settings are stored. */
  readonly settingsId: string;
  /** The times at which the token buckets are full. */
  readonly buckets: Partial<Record<OrderKind, { readonly orders: number; readonly failures: number }>>;
  readonly lastOrderAt: number;
  readonly limit?: AuthorityLimit | undefined;
  /** Oldest first. Releases up to 0.9.0 store such a limit in `limit`. */
  readonly domainLimits?: readonly AuthorityLimit[] | undefined;
}

export interface StandbyRecord {
  /** The key of the secret or CertificateRecord for which it stands in. */
  readonly source: string;
  readonly principal: string;
  readonly certificate: Certificate;
  readonly expiresAt: number;
}

export interface CertificateRecord {
  readonly host: string;
  readonly issued?: { readonly certificate: Certificate; readonly directory: string; readonly expiresAt: number; readonly renewAt: number };
  /** The orders since the last one that succeeded. */
  readonly attempt?:
    | { readonly settingsId: string; readonly count: number; readonly retryAt: number; readonly error?: string | undefined }
    | undefined;
  /** Releases up to 0.3.0 store none of the following fields. */
  readonly lastOrder?: { readonly principal: string; readonly kind: OrderKind; readonly startedAt: number } | undefined;
  /** A user has asked for a renewal before its time. */
  readonly isRequested?: true | undefined;
  readonly limit?: AuthorityLimit | undefined;
}

export interface IngressesRecord {
  /** The lineage in which the list has all ingresses, if any. */
  readonly completeIn?: string | undefined;
  readonly ingresses: readonly { readonly key: string; readonly leftAt?: number | undefined }[];
}

export const routingKeys = {
  ingresses: "ingresses/known",
  grant: (target: string): string => `grant/${target}`,
  acme: "acme/settings",
  standby: (digest: string): string => `standby/${digest}`,
  orderBudget: (principal: string): string => `orders/${encodeURIComponent(principal)}`,
  certificate: (host: string): string => `certificate/${host}`,
};
