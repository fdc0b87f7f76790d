/** Watches the user's application during a drill: its services, its URLs, and the user's own check. */
import type { UrlObjectives } from "../../core/model/drill-application.ts";
import type { DrillFacts, RoundReport } from "../../core/model/drill-report.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { delay } from "../../util/async/abort.ts";
import { Scope } from "../../util/async/scope.ts";
import { formatDuration } from "../../util/base/units.ts";
import { someOf } from "../diagnostics/finding.ts";
import { FaultNotCaused } from "./custom-round.ts";
import { Recoveries } from "./recoveries.ts";
import { PERIOD_MS } from "./request-log.ts";
import { findTargets, nameOf } from "./request-targets.ts";
import { ServiceComparison, STEADY_MS } from "./service-comparison.ts";
import { readServices, reasonToSkip, type ServicesApi } from "./service-reader.ts";
import { Traffic } from "./traffic.ts";

export interface ApplicationOptions {
  readonly api: ServicesApi;
  /** The cluster may take `longestMs` to recover. Then the application may take `ms`, or up to `longestMs` while a service is starting. */
  readonly recovery: { readonly ms: number; readonly longestMs: number };
  readonly maxDataLossMs?: number | undefined;
  /** This and the next come only from the command line. A master must not request or run what a browser names. */
  readonly requests?: RequestOptions | undefined;
  /** Each returns how the user's command failed, or undefined if it succeeded. */
  readonly checks?: readonly ((signal: AbortSignal) => Promise<string | undefined>)[];
}

export interface RequestOptions {
  readonly urls: readonly URL[];
  /** The services whose routes are requested. */
  readonly serviceIds: readonly string[];
  readonly timeoutMs: number;
  readonly maxOutageMs: number | undefined;
  readonly maxFailedShare: number | undefined;
}

export interface ApplicationOutcome extends Pick<RoundReport, "services" | "check" | "findings"> {
  readonly wasAffected: boolean;
}

interface Context {
  readonly operator: OperatorClient;
  readonly note: (line: string) => void;
  readonly signal: AbortSignal;
  /** Returns the milliseconds since the start of the drill. */
  readonly now: () => number;
}

export const RECOVERY_MS = 60_000;
const DEFAULT_MAX_FAILED_SHARE = 0.01;
/** A shorter wait is not announced. */
const ANNOUNCE_MS = 3_000;
const POLL_MS = 200;
/** A long list is read less often. */
const POLL_MS_PER_SERVICE = 4;

export class Application implements AsyncDisposable {
  readonly #options: ApplicationOptions;
  readonly #context: Context;
  readonly #traffic: Traffic;
  readonly #skipped: string | undefined;
  #polling: Scope | undefined;
  #comparison: ServiceComparison | undefined;
  #recoveries: Recoveries | undefined;
  /** The time at which the request for the latest list of services began. */
  #readAt = 0;
  #harmBefore = 0;
  #isBroken = false;
  #isUnread = false;

  private constructor(options: ApplicationOptions, context: Context, traffic: Traffic, skipped: string | undefined) {
    this.#options = options;
    this.#context = context;
    this.#traffic = traffic;
    this.#skipped = skipped;
  }

  /** Rejects with `FaultNotCaused` if a URL fails already, or if an objective for lost data cannot be checked. */
  static async watch(options: ApplicationOptions, context: Context): Promise<Application> {
    const { api, requests: { urls = [], serviceIds = [], timeoutMs = 0 } = {} } = options;
    const { operator, note, signal, now } = context;
    const skipped = await reasonToSkip(operator, api, signal);
    if (skipped !== undefined && options.maxDataLossMs !== undefined) throw new FaultNotCaused(`--max-data-loss cannot be checked: ${skipped}`);
    const targets = await findTargets(urls, serviceIds, { api, timeoutMs, note, signal });
    for (const target of targets) {
      note(`sending ${1_000 / PERIOD_MS} requests a second to ${nameOf(target)}`);
      if (target.status >= 300) note(`warning: its status is ${target.status}, which may come from the ingress and not from your application`);
    }
    using onFailure = new DisposableStack();
    const traffic = onFailure.use(new Traffic(targets, timeoutMs, now));
    await traffic.warmUp(signal);
    onFailure.move();
    return new Application(options, context, traffic, skipped);
  }

  /** Whether the last round has left a service, a URL or the check failing. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  /** Why the last round could not be judged. */
  get failure(): string | undefined {
    return this.#isUnread ? "the services framework has not responded since the cluster recovered; see mesarch framework list" : undefined;
  }

  /** Call it just before the fault. */
  async beginRound(): Promise<void> {
    const { signal, now } = this.#context;
    this.#harmBefore = this.#traffic.harm;
    this.#traffic.beginRound();
    if (this.#skipped !== undefined) return;
    const views = await readServices(this.#options.api, signal);
    this.#recoveries ??= new Recoveries(views);
    this.#recoveries.observe(views);
    const comparison = (this.#comparison = new ServiceComparison(views, now(), this.#comparison));
    this.#polling = new Scope("services");
    this.#polling.run((stopped) => this.#poll(comparison, Math.max(POLL_MS, POLL_MS_PER_SERVICE * views.length), stopped));
  }

  /** Call it as soon as the cluster has recovered, with the names and addresses of those of `--hosts` that were down. */
  excuseIngresses(downHosts: ReadonlySet<string | undefined>): void {
    this.#traffic.excuse(downHosts);
  }

  /** Call it when the cluster has recovered. */
  async endRound(note: (line: string) => void): Promise<ApplicationOutcome> {
    this.#isUnread = await this.#waitForRecovery(note);
    const hasRecovered = !this.#isUnread && [...(this.#comparison?.findings ?? []), ...this.#traffic.findings].length === 0;
    const hasChecks = (this.#options.checks ?? []).length > 0;
    const ofChecks = await this.#runChecks(note);
    // The application may have failed during the checks.
    if (hasChecks && hasRecovered) this.#isUnread = await this.#waitForRecovery(note);
    await this.#polling?.stop();
    const { reports: services, findings: ofServices = [], unsteady = [] } = this.#comparison ?? {};
    const failures = [...ofServices, ...this.#traffic.findings, ...ofChecks];
    this.#isBroken = this.#isUnread || failures.length > 0;
    return {
      ...(services && !this.#isUnread && !this.#comparison!.isEmpty && { services }),
      ...(hasChecks && { check: ofChecks.length === 0 ? "passed" : "failed" }),
      findings: unsteady.length === 0 ? failures : [...failures, `not compared, as not steadily ready before the fault: ${someOf(unsteady)}`],
      wasAffected:
        this.#isBroken || (services ?? []).length > 0 || this.#comparison?.hasReplacements === true || this.#traffic.harm > this.#harmBefore,
    };
  }

  /** Call it instead of `endRound` if the round has failed. */
  abandonRound(): void {
    this.#traffic.judge(0);
  }

  get facts(): Pick<DrillFacts, "services_skipped" | "urls" | keyof UrlObjectives | "recoveries" | "max_data_loss_ms" | "caveats"> {
    const { requests, maxDataLossMs } = this.#options;
    const recoveries = this.#recoveries?.reports ?? [];
    return {
      ...(this.#skipped !== undefined && { services_skipped: this.#skipped }),
      ...(requests && { urls: this.#traffic.reports, caveats: this.#traffic.caveats(requests.maxOutageMs) }),
      ...(requests && objectivesOf(requests)),
      ...(recoveries.length > 0 && { recoveries }),
      ...(maxDataLossMs !== undefined && { max_data_loss_ms: maxDataLossMs }),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#traffic[Symbol.dispose]();
    await this.#polling?.stop();
  }

  /** Runs all of them in turn, and returns a finding for each that failed. A command may contain a password, so it is named by its number. */
  async #runChecks(note: (line: string) => void): Promise<string[]> {
    const { checks = [] } = this.#options;
    const findings: string[] = [];
    for (const [index, check] of checks.entries()) {
      const name = checks.length === 1 ? "the --check command" : `the --check command ${index + 1} of ${checks.length}`;
      note(`running ${name}`);
      const failure = await check(this.#context.signal);
      if (failure !== undefined) findings.push(`${name} ${failure}`);
    }
    return findings;
  }

  async #poll(comparison: ServiceComparison, pauseMs: number, signal: AbortSignal): Promise<void> {
    for (;;) {
      await delay(pauseMs, signal);
      const requestedAt = this.#context.now();
      // The request fails while no master leads, and during a takeover.
      const views = await readServices(this.#options.api, signal).catch(() => undefined);
      if (views === undefined) continue;
      comparison.observe(views, this.#context.now());
      this.#recoveries?.observe(views);
      this.#readAt = requestedAt;
    }
  }

  /** Returns true if the services could not be read any more. */
  async #waitForRecovery(note: (line: string) => void): Promise<boolean> {
    const { now, signal } = this.#context;
    const { ms, longestMs } = this.#options.recovery;
    const since = now();
    this.#comparison?.markRepair();
    for (let [isAnnounced, limitMs] = [false, ms]; ; await delay(PERIOD_MS, signal)) {
      const isUnread = this.#comparison !== undefined && this.#readAt < since;
      const awaited = [...(this.#comparison?.awaited ?? []), ...this.#traffic.judge(since)];
      if (!isUnread && awaited.length === 0) return false;
      const elapsedMs = now() - since;
      // The limit restarts, because dependent services and URLs recover only after this service.
      if (this.#comparison?.isStarting) limitMs = Math.min(longestMs, elapsedMs + ms);
      // A service that returns just in time needs `STEADY_MS` more to count as recovered.
      if (elapsedMs >= limitMs + STEADY_MS) return isUnread;
      if (isAnnounced || elapsedMs < ANNOUNCE_MS) continue;
      isAnnounced = true;
      const longer = longestMs > ms ? ` (${formatDuration(longestMs)} while a service is starting)` : "";
      note(`waiting up to ${formatDuration(ms)}${longer} for ${someOf(awaited) || "the services framework"}`);
    }
  }
}

/** A share that the user gives counts every request. */
function objectivesOf({ maxOutageMs, maxFailedShare }: RequestOptions): UrlObjectives {
  return {
    ...(maxOutageMs !== undefined && { max_outage_ms: maxOutageMs }),
    max_failed_share: maxFailedShare ?? DEFAULT_MAX_FAILED_SHARE,
    ...(maxOutageMs !== undefined && maxFailedShare === undefined && { share_excludes_outages: true }),
  };
}
