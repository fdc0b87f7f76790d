/** Keeps the trace ids of the two requests to one address that are worth a look. */
import type { UrlReport } from "../../core/model/drill-application.ts";

export interface EndedRequest {
  readonly traceId: string;
  readonly sentAt: number;
  readonly durationMs: number;
  readonly hasFailed: boolean;
  /** Whether an ingress confirmed the trace. Undefined without a response. */
  readonly isTraced: boolean | undefined;
}

export class RequestTraces {
  #firstFailed: EndedRequest | undefined;
  #slowest: EndedRequest | undefined;
  #areAllTraced = true;

  add(request: EndedRequest): void {
    if (request.hasFailed) {
      if (request.sentAt < (this.#firstFailed?.sentAt ?? Infinity)) this.#firstFailed = request;
      return;
    }
    if (request.durationMs > (this.#slowest?.durationMs ?? -1)) this.#slowest = request;
    this.#areAllTraced &&= request.isTraced === true;
  }

  /** A request without a response counts as traced if all successful ones were. */
  get ids(): NonNullable<UrlReport["trace_ids"]> {
    const [failed, slowest] = [this.#firstFailed, this.#slowest];
    return {
      ...(failed !== undefined && (failed.isTraced ?? (slowest !== undefined && this.#areAllTraced)) && { first_failed: failed.traceId }),
      ...(slowest?.isTraced === true && { slowest: slowest.traceId }),
    };
  }
}
