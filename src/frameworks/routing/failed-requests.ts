/**
 * The records of failed requests, and the protocol by which the services framework searches them.
 *
 * Each ingress keeps its own records in memory. It has no server, so it holds a long poll of `POST INQUIRY_PATH`:
 *
 *     user ── request ──> framework ── questions ──> every ingress
 *                             ^────── answers, in the next poll ──┘
 *
 * So a flood of failures never reaches the framework, and a takeover loses no record.
 */
import type { IngressStatus } from "./table.ts";

export const INQUIRY_PATH = "/mesarch/v1/request-inquiries";
/** For one answer, and for one result. */
export const MAX_LISTED = 100;
/** For one poll. */
export const MAX_QUESTIONS = 8;
/** A client's own id is cut off at this length. */
export const MAX_CLIENT_ID_LENGTH = 128;

/** It has no path or query, because those may hold secrets. */
export interface FailedRequest {
  readonly id: string;
  /** The client's own `X-Request-Id`. */
  readonly clientId?: string | undefined;
  /** The trace of its span. Without a span, the client's trace, if there is one. */
  readonly traceId?: string | undefined;
  /** Both are undefined if the ingress does not know the service. */
  readonly service?: string | undefined;
  readonly owner?: string | undefined;
  /** Undefined for an unusual one. */
  readonly method?: string | undefined;
  /** Such as `shop.example/api`. */
  readonly route?: string | undefined;
  /** Undefined if no response began. */
  readonly status?: number | undefined;
  /** In Unix milliseconds, by the clock of the ingress. */
  readonly startTime: number;
  readonly endTime: number;
  /** HAProxy's termination state. `--` is a normal end. */
  readonly state: string;
  readonly retries: number;
  readonly instance?: AttemptedInstance | undefined;
  /** That of a failed first attempt, if HAProxy has reported it. */
  readonly failedInstance?: AttemptedInstance | undefined;
  readonly hadNoInstance: boolean;
  readonly lostHosts: readonly string[];
}

export interface AttemptedInstance {
  /** With its port. */
  readonly address: string;
  readonly taskId?: string | undefined;
  readonly host?: string | undefined;
  readonly version?: string | undefined;
}

/** `requestId` matches the id of an ingress, and that of a client. */
export type Search = { readonly requestId: string } | { readonly service: string; readonly owner: string };

export interface Findings {
  /** The best match first: the request with the id itself, and then the newest. */
  readonly requests: readonly FailedRequest[];
  /** For a service: the failures that were counted, but have no record, because they came too fast. */
  readonly thinned: number;
  /** Earlier failures may be missing: the daemon started then, or last fell behind HAProxy. */
  readonly since: number;
}

export interface Question {
  readonly id: string;
  readonly search: Search;
}

export interface Answer extends Findings {
  readonly questionId: string;
}

export interface InquiryPoll extends Pick<IngressStatus, "host" | "httpPort" | "httpsPort"> {
  readonly answers: readonly Answer[];
}

export interface InquiryResponse {
  readonly questions: readonly Question[];
}

/** Returns the `MAX_LISTED` best matches, the best first. */
export function bestMatches<T extends FailedRequest>(requests: readonly T[], search: Search): T[] {
  const rank = ({ id }: T): number => Number("requestId" in search && id === search.requestId);
  return requests.toSorted((a, b) => rank(b) - rank(a) || b.endTime - a.endTime).slice(0, MAX_LISTED);
}
