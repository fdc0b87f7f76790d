/** The usage of services in one instance of the framework, through all its terms and the times between them. */
import { TASK_USAGE_PATH, TRAFFIC_PATH } from "../../../../core/model/usage-reports.ts";
import { type ApiRequest, type ApiResponse, type Clock, MesarchError } from "../../../../sdk/index.ts";
import { anySignal, delay, repeat, withDeadline } from "../../../../util/async/abort.ts";
import type { AgentEndpoint, Log, PeerEndpoint } from "../../../common/framework.ts";
import { json } from "../../../common/routes.ts";
import { INGRESS_PRINCIPAL } from "../../../routing/table.ts";
import { notActive } from "../../api/long-poll.ts";
import { AgentPrincipals, type FindPrincipal } from "./agent-principals.ts";
import type { History } from "./history.ts";
import { copyFromActive, type CopyPosition, type CopyResponse, CopySource, HISTORY_PATH, type Peers } from "./history-copies.ts";
import { HistoryFile } from "./history-file.ts";
import { writeHistories } from "./history-lines.ts";
import { readTaskUsageReport, readTrafficReport } from "./read-reports.ts";
import { type RecordedServices, Recorder } from "./recorder.ts";

export interface UsageStoreOptions {
  /** Without a file, the history is only in the memory of the instances. */
  readonly file: string | undefined;
  readonly peers: Peers;
  readonly findAgentPrincipal: FindPrincipal;
  readonly clock: Clock;
  readonly log: Pick<Log, "warn" | "debug">;
}

interface ActiveTerm {
  readonly url: string;
  readonly signal: AbortSignal;
  readonly recorder: Recorder;
  readonly copies: CopySource;
  readonly agents: AgentPrincipals;
}

const COPY_MS = 15_000;
const COPY_TIMEOUT_MS = 120_000;
const SAVE_MS = 300_000;

export class UsageStore implements AsyncDisposable {
  readonly agentEndpoint: AgentEndpoint = { path: TASK_USAGE_PATH, handle: (request) => this.#takeTaskUsage(request) };
  readonly peerEndpoints: readonly PeerEndpoint[] = [
    {
      path: TRAFFIC_PATH,
      otherCaller: INGRESS_PRINCIPAL,
      handle: async (request) => json(this.#active().recorder.recordTraffic(readTrafficReport(request))),
    },
    { path: HISTORY_PATH, handle: (request) => this.#serveCopy(request) },
  ];
  readonly #options: UsageStoreOptions;
  /** By service id. The framework's limits on services bound their number, in total and for each owner. */
  readonly #histories = new Map<string, History>();
  readonly #closed = new AbortController();
  readonly #loaded: Promise<void> | undefined;
  readonly #saving: Promise<void> | undefined;
  #term: ActiveTerm | undefined;
  /** Fires when this instance becomes the active one. */
  #promotion = new AbortController();

  constructor(options: UsageStoreOptions) {
    this.#options = options;
    const file = options.file === undefined ? undefined : new HistoryFile(options.file, options.log);
    this.#loaded = file?.load(this.#histories, options.clock.wall());
    this.#saving = file && this.#keepSaving(file);
  }

  /** Copies from the active instance whenever this one is not. `url` is that of this one. */
  standBy(url: string): void {
    void this.#keepCopying(url);
  }

  /** Records the usage until the signal ends the term. */
  lead(url: string, services: RecordedServices, signal: AbortSignal): Recorder {
    const { peers, findAgentPrincipal, log } = this.#options;
    const recorder = new Recorder(services, this.#histories);
    if (signal.aborted) return recorder;
    this.#term = { url, signal, recorder, copies: new CopySource(this.#histories, peers), agents: new AgentPrincipals(findAgentPrincipal) };
    this.#promotion.abort();
    this.#promotion = new AbortController();
    signal.addEventListener("abort", () => (this.#term = undefined), { once: true });
    recorder.run(signal).catch((error: unknown) => log.warn("the usage of services is no longer recorded", { error }));
    return recorder;
  }

  /** Saves the histories once more. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed.abort();
    await this.#saving;
  }

  #active(): ActiveTerm {
    if (this.#term === undefined) throw notActive();
    return this.#term;
  }

  async #takeTaskUsage(request: ApiRequest): Promise<ApiResponse> {
    const { recorder, agents } = this.#active();
    const report = readTaskUsageReport(request);
    const hasInstances = recorder.hasInstancesOn(report.agentId);
    if (hasInstances) await agents.require(report.agentId, request.user.principal);
    return json(recorder.recordTasks(hasInstances ? report : { ...report, tasks: [] }));
  }

  async #serveCopy({ method, query, signal }: ApiRequest): Promise<ApiResponse> {
    const { clock } = this.#options;
    await this.#loaded;
    if (method === "GET") {
      const lines = writeHistories(this.#histories, Number(query.get("since")) || 0, clock.wall());
      return { status: 200, headers: { "content-type": "text/plain; charset=utf-8" }, body: lines };
    }
    const standby = query.get("standby") ?? "";
    if (!URL.canParse(standby)) throw new MesarchError("invalid", "the parameter standby must be the URL of an instance");
    const term = this.#active();
    using ended = anySignal([signal, term.signal]);
    const revision = await term.copies.admit(standby, clock.wall(), ended.signal);
    return json({ url: term.url, revision, at: clock.wall() } satisfies CopyResponse);
  }

  async #keepCopying(url: string): Promise<void> {
    const { peers, clock, log } = this.#options;
    const { signal } = this.#closed;
    let position: CopyPosition | undefined;
    await this.#loaded;
    await repeat(signal, clock, async () => {
      if (this.#term !== undefined) return COPY_MS;
      using ended = anySignal([signal, this.#promotion.signal]);
      using deadline = withDeadline(ended.signal, COPY_TIMEOUT_MS, clock);
      try {
        position = await copyFromActive(this.#histories, peers, url, position, deadline.signal);
      } catch (error) {
        // The active instance is down, or of a release without usage.
        if (!ended.signal.aborted) log.debug("cannot copy the usage history", { error });
      }
      return COPY_MS;
    });
  }

  async #keepSaving(file: HistoryFile): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#closed;
    await this.#loaded;
    do {
      await delay(SAVE_MS, signal, clock).catch(() => {});
      await file.save(this.#histories, clock.wall());
    } while (!signal.aborted);
  }
}
