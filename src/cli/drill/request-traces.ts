/**
 * Keeps the trace ids of the two requests to one address that are worth a look. It names only traces that can exist:
 *
 *   the request                                          its trace
 *   got a response                                       exists if the ingress confirmed it
 *   was sent, and timed out                              exists if the ingress confirmed those of all successful requests
 *   got no connection, or lost it before a response      does not exist. The ingress may be gone, with the spans that it had not exported
 */
import type { UrlReport } from "../../core/model/drill-application.ts";
import type { Progress } from "./request-targets.ts";

export interface EndedRequest {
  readonly traceId: string;
  readonly sentAt: number;
  readonly durationMs: number;
  readonly hasFailed: boolean;
  readonly progress: Progress;
}

export class RequestTraces {
  #firstFailed: EndedRequest | undefined;
  #slowest: EndedRequest | undefined;
  #areAllTraced = true;
  #wasUnreachable = false;

  add(request: EndedRequest): void {
    this.#wasUnreachable ||= request.progress === "unreachable";
    if (request.hasFailed) {
      if (request.sentAt < (this.#firstFailed?.sentAt ?? Infinity)) this.#firstFailed = request;
      return;
    }
    if (request.durationMs > (this.#slowest?.durationMs ?? -1)) this.#slowest = request;
    this.#areAllTraced &&= request.progress === "traced";
  }

  summary(): Pick<UrlReport, "trace_ids" | "was_unreachable"> {
    if (this.#wasUnreachable) return { trace_ids: {}, was_unreachable: true };
    const [failed, slowest] = [this.#firstFailed, this.#slowest];
    const isTraced = failed?.progress === "traced" || (failed?.progress === "sent" && slowest !== undefined && this.#areAllTraced);
    return { trace_ids: { ...(isTraced && { first_failed: failed.traceId }), ...(slowest?.progress === "traced" && { slowest: slowest.traceId }) } };
  }
}
