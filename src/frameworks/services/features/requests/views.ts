/** Describes failed requests to users. */
import { bestMatches, type FailedRequest, type Search } from "../../../routing/failed-requests.ts";
import type { InquiryResult } from "./inquiries.ts";

export interface FailedRequestView extends Omit<FailedRequest, "owner"> {
  /** The host of the ingress that recorded it. */
  readonly ingress: string;
  /** Why it failed, as a clause. */
  readonly cause: string;
}

export interface FailedRequestsView {
  /** The newest first. In a search for an id, the request with that id comes before those that sent it as their own. */
  readonly requests: readonly FailedRequestView[];
  /** The service's failures that have no record, because they came too fast. */
  readonly thinned: number;
  /** The ingresses that answered. Each may lack the failures before its `since`. */
  readonly ingresses: readonly { readonly host: string; readonly since: number }[];
  /** The hosts of those that did not. */
  readonly silentIngresses: readonly string[];
}

export function failedRequestsView(
  { findings, silent }: InquiryResult,
  search: Search,
  isVisible: (request: FailedRequest) => boolean,
): FailedRequestsView {
  const found = findings.flatMap(({ requests, host }) => requests.filter(isVisible).map((request) => ({ ...request, ingress: host })));
  return {
    requests: bestMatches(found, search).map(({ owner: _, ...request }) => ({ ...request, cause: causeOf(request) })),
    thinned: findings.reduce((sum, { thinned }) => sum + thinned, 0),
    ingresses: findings.map(({ host, since }) => ({ host, since })).sort((a, b) => a.host.localeCompare(b.host)),
    silentIngresses: silent,
  };
}

/** The first character of HAProxy's state is the party that ended the request, in lower case after a timeout. The second is the phase. */
function causeOf({ state, status, hadNoInstance }: Pick<FailedRequest, "state" | "status" | "hadNoInstance">): string {
  if (hadNoInstance) return "the service had no ready instance";
  if (/^[Ss][CQ]/.test(state)) return "no instance accepted the connection";
  if (/^[Cc][CQ]/.test(state)) return "the client gave up before an instance accepted the connection";
  if (state === "sH") return "the instance sent no response within the ingress's response-timeout";
  if (state.startsWith("s")) return "the instance stalled in the middle of its response";
  if (state === "SH" || (state.startsWith("S") && status === undefined)) return "the connection to the instance ended without a response";
  if (state.startsWith("S")) return "the instance broke off its response";
  if (state === "PH") return "the instance's response was invalid";
  if (state === "PR") return "the service's owner had too many open requests";
  if (state === "LR") return "the route was closed, or its passwords could not be checked";
  if (/^(?:--|[Cc][DL])$/.test(state)) return `the instance responded with ${status}`;
  return `HAProxy ended the request in the state ${state}`;
}
