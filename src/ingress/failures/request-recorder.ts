/**
 * Turns HAProxy's lines into spans, and into the records of failed requests. It does no I/O.
 *
 * A failure gets a record with its first line, so that a user who asks immediately finds it. The record is replaced when the request's
 * lines have been joined.
 */
import type { AttemptedInstance, FailedRequest } from "../../frameworks/routing/failed-requests.ts";
import type { Backend, RoutingTable } from "../../frameworks/routing/table.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { causeOf } from "../spans/causes.ts";
import { InstanceDirectory } from "../spans/directory.ts";
import { isFailure, type RequestLine, type RetryLine } from "../spans/lines.ts";
import { outcomeOf, recordSpan, type TracedRequest, TracedRequests } from "../spans/request-spans.ts";
import { FailureBudget } from "./failure-budget.ts";
import type { FailureLog } from "./failure-log.ts";

export interface RecorderOptions {
  readonly telemetry: Pick<Telemetry, "startSpan" | "keepsFailovers">;
  readonly failures: FailureLog;
  /** Called for each span for which there is no room. */
  readonly onDropped: () => void;
}

export class RequestRecorder {
  readonly #options: RecorderOptions;
  readonly #requests = new TracedRequests();
  readonly #directory = new InstanceDirectory();
  readonly #budget = new FailureBudget();
  /** The first records of the requests that wait for further lines, by id. */
  readonly #firstRecords = new Map<string, FailedRequest>();

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  /** `now` is in Unix milliseconds. */
  setTable(table: RoutingTable, now: number): void {
    this.#directory.update(table, now);
  }

  /** `now` is monotonic, here and below. */
  add(line: RequestLine | RetryLine, now: number): void {
    if (line.kind === "retry") return this.#requests.addRetry(line);
    if (this.#requests.isFinished(line.id)) return;
    const getsRecord = isFailure(line.status, line.state) && !this.#firstRecords.has(line.id) && this.#admit(line, now);
    if (!getsRecord && !line.isTraced && !this.#requests.isPending(line.id)) return;
    const request = this.#requests.add(line, now, getsRecord);
    if (request === undefined) return this.#options.onDropped();
    if (getsRecord) this.#firstRecords.set(line.id, this.#record(request));
  }

  /** Finishes the requests that have waited long enough, one in each step. */
  *finishDue(now: number): Generator<void, void> {
    const { telemetry, failures } = this.#options;
    this.#budget.forgetIdle(now);
    for (const request of this.#requests.takeDue(now)) {
      const first = this.#firstRecords.get(request.outer.id);
      if (first !== undefined) {
        this.#firstRecords.delete(first.id);
        failures.remove(first);
        this.#record(request, first);
      }
      recordSpan(telemetry, request, this.#directory);
      yield;
    }
  }

  #admit({ service, isHandedOn }: RequestLine, now: number): boolean {
    const owner = this.#directory.owner(service);
    if (this.#budget.admit(owner, service, now)) return true;
    // The next frontend usually reports the same request.
    if (!isHandedOn) this.#options.failures.countThinned(owner, service);
    return false;
  }

  #record(request: TracedRequest, first?: FailedRequest): FailedRequest {
    const { outer, inner } = request;
    const { id, clientId, context, method, status, startTime, endTime } = outer;
    const route = inner.route ?? outer.route;
    const outcome = outcomeOf(request);
    const { service, state, retries } = outcome;
    const cause = causeOf(outcome, this.#directory);
    const record: FailedRequest = {
      id,
      clientId,
      // The flag is false only if no span at all is exported.
      traceId: this.#options.telemetry.keepsFailovers || context.parentId !== undefined ? context.traceId : undefined,
      service,
      // The service may have been removed since, and another owner may have taken its id.
      owner: first?.owner ?? this.#directory.owner(service),
      method,
      route: route && route.host + route.path,
      status,
      startTime,
      endTime,
      state,
      retries,
      instance: attempted(outcome.instance, cause.last),
      failedInstance: attempted(outcome.failedInstance, cause.first),
      hadNoInstance: cause.hadNoInstance,
      lostHosts: cause.lostHosts.map(({ host }) => host),
    };
    this.#options.failures.add(record);
    return record;
  }
}

function attempted(address: string | undefined, backend: Backend | undefined): AttemptedInstance | undefined {
  return address === undefined ? undefined : { address, taskId: backend?.taskId, host: backend?.host, version: backend?.version };
}
