/** Sends a client's requests through a whole drill. The schedule is fixed, because a client that waits for each response hides a hang. */
import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import { reportLimits, type RequestFigures, type UrlReport } from "../../core/model/drill-application.ts";
import { delay } from "../../util/async/abort.ts";
import { measured } from "../output/render.ts";
import { IngressLog } from "./ingress-log.ts";
import { PERIOD_MS, RequestLog } from "./request-log.ts";
import { failedBeforeFault, nameOf, publicUrl, request, type RequestTrace, type Target } from "./request-targets.ts";
import { RequestTraces } from "./request-traces.ts";

/** If the schedule slips by more, this process has stalled. */
const STALL_MS = 150;
/** An ingress or a login in front of the application gives these by itself. */
const REFUSALS: ReadonlySet<number | string> = new Set([401, 403, 404]);

interface Measured {
  readonly target: Target;
  readonly log: RequestLog;
  readonly traces: RequestTraces;
  readonly failedIds: string[];
  /** Only for the ingresses of `--routes-of`. */
  readonly ingress: IngressLog | undefined;
  /** The results before the first fault. */
  readonly statuses: Set<number | string>;
}

export class Traffic implements Disposable {
  readonly #measured: readonly Measured[];
  readonly #timeoutMs: number;
  readonly #now: () => number;
  readonly #stop = new AbortController();
  #timer: NodeJS.Timeout | undefined;
  #dueAt: number;
  #isWarm = false;
  #unrecovered: ReadonlySet<Measured> = new Set();

  /** `now` returns the milliseconds since the start of the drill. */
  constructor(targets: readonly Target[], timeoutMs: number, now: () => number) {
    this.#measured = targets.map((target) => ({
      target,
      log: new RequestLog(),
      traces: new RequestTraces(),
      failedIds: [],
      ingress: target.route === undefined ? undefined : new IngressLog(now()),
      statuses: new Set([target.status]),
    }));
    this.#timeoutMs = timeoutMs;
    this.#now = now;
    this.#dueAt = now();
    setMaxListeners(0, this.#stop.signal);
    if (targets.length > 0) this.#tick();
  }

  /** Resolves when each URL has worked for two seconds. Rejects with `FaultNotCaused` at the first failed request. */
  async warmUp(signal: AbortSignal): Promise<void> {
    for (; this.#failing(0).length > 0; await delay(PERIOD_MS, signal)) {
      for (const { target, log } of this.#measured) if (log.lastFailure !== undefined) throw failedBeforeFault(target, log.lastFailure);
    }
    this.#isWarm = true;
  }

  beginRound(): void {
    for (const { log, ingress } of this.#measured) {
      log.beginRound();
      ingress?.beginRound(this.#now());
    }
  }

  /** Excuses the ingresses on these hosts for this round, except on a route that has no other ingress. */
  excuse(downHosts: ReadonlySet<string | undefined>): void {
    const { down = [], up = [] } = Object.groupBy(this.#measured, ({ target }) => (downHosts.has(target.address) ? "down" : "up"));
    const judgedRoutes = new Set(up.map(({ target }) => target.route));
    for (const { target, ingress } of down) if (judgedRoutes.has(target.route)) ingress?.excuseRound(this.#now());
  }

  /** Records which URLs have not been seen to work since that time, and returns their names. */
  judge(since: number): string[] {
    const failing = this.#failing(since);
    this.#unrecovered = new Set(failing);
    return failing.map(({ target }) => nameOf(target));
  }

  /** It grows whenever clients notice a fault. */
  get harm(): number {
    return this.#measured.reduce((sum, { log }) => sum + log.harm, 0);
  }

  get findings(): string[] {
    return Array.from(this.#unrecovered, ({ target, log }) => `requests to ${nameOf(target)} still fail: ${log.lastFailure ?? "no response"}`);
  }

  /** Returns findings about what the figures and `--max-outage` do not show. They change no verdict. */
  caveats(maxOutageMs: number = Infinity): string[] {
    const unreached = this.#measured.flatMap(({ target, statuses }) =>
      statuses.isSubsetOf(REFUSALS)
        ? `before the fault, ${publicUrl(target.url)} answered only with ${[...statuses].join(" and ")}, so its application may not have been reached`
        : [],
    );
    const partial = this.#measured.flatMap(({ target, log, ingress }) => {
      const { mostlyFailingMs, longest_outage_ms } = ingress?.judged ?? { ...log.summary(), mostlyFailingMs: log.mostlyFailingMs };
      if (mostlyFailingMs <= Math.max(maxOutageMs, longest_outage_ms)) return [];
      return `most requests to ${nameOf(target)} failed for ${measured(mostlyFailingMs)}, but --max-outage limits only the time in which all fail; --max-failed limits their share`;
    });
    return [...new Set(unreached), ...partial];
  }

  get reports(): UrlReport[] {
    return this.#measured.map((each) => {
      const { url, address } = each.target;
      const judged = each.ingress?.judged;
      return {
        url: publicUrl(url),
        ...(address !== undefined && { address }),
        recovered: !this.#unrecovered.has(each),
        ...each.log.summary(),
        ...(judged && { judged: figuresOf(judged) }),
        ...(each.failedIds.length > 0 && { failed_request_ids: [...each.failedIds] }),
        ...each.traces.summary(),
      };
    });
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
    this.#stop.abort();
  }

  #failing(since: number): Measured[] {
    return this.#measured.filter(({ log }) => !log.isWorking(since));
  }

  #tick(): void {
    for (const each of this.#measured) void this.#send(each);
    this.#dueAt += PERIOD_MS;
    this.#timer = setTimeout(() => this.#tick(), Math.max(0, this.#dueAt - this.#now()));
  }

  /** The timeout bounds the number of open requests. */
  async #send({ target, log, traces, failedIds, ingress, statuses }: Measured): Promise<void> {
    const logged = log.begin(this.#nowAfterStall());
    const endAtIngress = ingress?.begin(logged.sentAt);
    const trace: RequestTrace = { id: randomBytes(16).toString("hex"), progress: "unreachable" };
    const result = await request(target, this.#timeoutMs, this.#stop.signal, trace);
    if (this.#stop.signal.aborted) return;
    if (!this.#isWarm) statuses.add(result);
    const failure = failureOf(result, target);
    const [{ sentAt }, now] = [logged, this.#nowAfterStall()];
    log.end(logged, now, failure);
    endAtIngress?.(now, failure, typeof result === "number");
    // An ingress does not record a status below 500, although the drill may count it as a failure.
    const isRecorded = typeof result === "string" || result >= 500;
    if (isRecorded && trace.requestId !== undefined && failedIds.length < reportLimits.requestIds) failedIds.push(trace.requestId);
    traces.add({ traceId: trace.id, sentAt, durationMs: now - sentAt, hasFailed: failure !== undefined, progress: trace.progress });
  }

  /** Returns the time. After a stall, it first moves the schedule, so that the missed requests are neither sent nor blamed on the server. */
  #nowAfterStall(): number {
    const now = this.#now();
    if (now - this.#dueAt <= STALL_MS) return now;
    for (const { log, ingress } of this.#measured) for (const each of [log, ingress]) each?.skip(this.#dueAt, now);
    this.#dueAt = now;
    return now;
  }
}

function figuresOf({ mostlyFailingMs: _, ...figures }: NonNullable<IngressLog["judged"]>): RequestFigures {
  return figures;
}

/** The status before the fault was below 500. */
function failureOf(result: number | string, { status }: Target): string | undefined {
  if (typeof result === "string") return result;
  return Math.floor(result / 100) === Math.floor(status / 100) ? undefined : `status ${result}`;
}
