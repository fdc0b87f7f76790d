/** Sends a client's requests through a whole drill. The schedule is fixed, because a client that waits for each response hides a hang. */
import { randomBytes } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { UrlReport } from "../../core/model/drill-application.ts";
import { delay } from "../../util/async/abort.ts";
import { PERIOD_MS, RequestLog } from "./request-log.ts";
import { failedBeforeFault, nameOf, publicUrl, request, type RequestTrace, type Target } from "./request-targets.ts";
import { RequestTraces } from "./request-traces.ts";

/** If the schedule slips by more, this process has stalled. */
const STALL_MS = 150;

interface Measured {
  readonly target: Target;
  readonly log: RequestLog;
  readonly traces: RequestTraces;
}

export class Traffic implements Disposable {
  readonly #measured: readonly Measured[];
  readonly #timeoutMs: number;
  readonly #now: () => number;
  readonly #stop = new AbortController();
  #timer: NodeJS.Timeout | undefined;
  #dueAt: number;
  #unrecovered: ReadonlySet<Measured> = new Set();

  /** `now` returns the milliseconds since the start of the drill. */
  constructor(targets: readonly Target[], timeoutMs: number, now: () => number) {
    this.#measured = targets.map((target) => ({ target, log: new RequestLog(), traces: new RequestTraces() }));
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

  get reports(): UrlReport[] {
    return this.#measured.map((each) => {
      const { url, address } = each.target;
      const measured = { recovered: !this.#unrecovered.has(each), ...each.log.summary(), ...each.traces.summary() };
      return { url: publicUrl(url), ...(address !== undefined && { address }), ...measured };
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
  async #send({ target, log, traces }: Measured): Promise<void> {
    const logged = log.begin(this.#nowAfterStall());
    const trace: RequestTrace = { id: randomBytes(16).toString("hex"), progress: "unreachable" };
    const failure = failureOf(await request(target, this.#timeoutMs, this.#stop.signal, trace), target);
    if (this.#stop.signal.aborted) return;
    const [{ sentAt }, now] = [logged, this.#nowAfterStall()];
    log.end(logged, now, failure);
    traces.add({ traceId: trace.id, sentAt, durationMs: now - sentAt, hasFailed: failure !== undefined, progress: trace.progress });
  }

  /** Returns the time. After a stall, it first moves the schedule, so that the missed requests are neither sent nor blamed on the server. */
  #nowAfterStall(): number {
    const now = this.#now();
    if (now - this.#dueAt <= STALL_MS) return now;
    for (const { log } of this.#measured) log.skip(this.#dueAt, now);
    this.#dueAt = now;
    return now;
  }
}

/** The status before the fault was below 500. */
function failureOf(result: number | string, { status }: Target): string | undefined {
  if (typeof result === "string") return result;
  return Math.floor(result / 100) === Math.floor(status / 100) ? undefined : `status ${result}`;
}
