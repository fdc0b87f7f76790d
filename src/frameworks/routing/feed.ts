/**
 * The protocol by which an ingress follows the routing table: a long poll of `GET FEED_PATH?request=JSON`.
 *
 * Each term of the framework has a feed of its own, in which every change of an entry gets the next revision. A response has the
 * entries that changed after the request's position. If the framework cannot continue from there, it starts a snapshot.
 */
import type { Certificate, IngressStatus, RoutedService } from "./table.ts";

export const FEED_PATH = "/mesarch/v1/routing-table";
/** The framework responds after this time even if nothing has changed. */
export const POLL_MS = 5_000;
/** For each list of a status, so that a request fits into a URL. See draining.ts for a full `draining` list. */
export const MAX_REPORTED = 200;
/** The same for `keptBackends`. A full list means that a kept route may lead to any instance. */
export const MAX_KEPT_BACKENDS = 50;
/** The id of a feed begins with the lineage of the framework's store, which changes when the store loses writes. */
export const LINEAGE_LENGTH = 8;

export interface FeedPosition {
  readonly feed: string;
  readonly revision: number;
  /** The revision at which the reader's snapshot began. It needs no deletion from before that. */
  readonly snapshotRevision: number;
}

/** Stands for a table of which the position is not known. */
export const UNKNOWN_POSITION: FeedPosition = { feed: "unknown", revision: 0, snapshotRevision: 0 };

export interface FeedRequest extends IngressStatus {
  /** Identifies the process. */
  readonly id: string;
  /** The reader enforces every protection of a route. The endpoint refuses a request without it (13.1). */
  readonly knowsPassthrough?: true | undefined;
  readonly received?: FeedPosition | undefined;
  /** The position of the table that is in effect. */
  readonly applied?: FeedPosition | undefined;
  /** The position of the table on its disk. Releases up to 0.4.0 do not send it, and `applied` then counts. */
  readonly saved?: FeedPosition | undefined;
}

/** An entry without a value or `sameAs` is deleted. */
export type FeedEntry =
  | { readonly kind: "services"; readonly key: string; readonly value?: RoutedService | undefined }
  /** `sameAs` is a host whose certificate the reader has received, and which this one has too. */
  | { readonly kind: "certificates"; readonly key: string; readonly value?: Certificate | undefined; readonly sameAs?: string | undefined }
  | { readonly kind: "challenges"; readonly key: string; readonly value?: string | undefined }
  /** By service id: the backend ids of the instances from before a restore that still serve, whether or not the service has routes. */
  | { readonly kind: "survivors"; readonly key: string; readonly value?: readonly string[] | undefined }
  /** An admin has accepted that the store of this lineage lacks earlier routes. */
  | { readonly kind: "acceptedLineages"; readonly key: string; readonly value?: true | undefined };

export interface FeedPage {
  /** The reader starts again from an empty table. */
  readonly startsSnapshot: boolean;
  readonly entries: readonly FeedEntry[];
  readonly position: FeedPosition;
  /** A framework sees all tasks that were launched with its id, also after a restore. Releases up to 0.3.0 do not send it. */
  readonly frameworkId?: string | undefined;
  /** For a reader that traces requests: the key with which all ingresses sign the traces that they have chosen, in base64. */
  readonly traceKey?: string | undefined;
  /** The reader now has the whole table. Until then, it keeps using its previous one. */
  readonly isComplete: boolean;
}
