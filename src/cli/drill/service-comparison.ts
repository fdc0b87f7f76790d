/**
 * Compares the services with their state before a fault. A service takes part if it had ready instances, and was neither in a rollout
 * nor in a crash loop. A canary that has started can wait for days, so it does not count as a rollout.
 *
 *   at the end, the service                                          outcome
 *   was removed, or has another definition from its owner            changed
 *   has had as many ready instances as before for `STEADY_MS`        recovered
 *   has not                                                          degraded
 *   never lacked an instance                                         (not listed)
 */
import type { ServiceReport } from "../../core/model/drill-application.ts";
import { needsBackends } from "../../frameworks/services/health.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";

/** Without a health check, a program that crashes at its start is ready for a moment after each launch. */
export const STEADY_MS = 5_000;

interface Compared {
  /** The automatic rollback of a canary updates its versions. */
  before: ServiceView;
  /** Undefined once it has been removed. */
  view: ServiceView | undefined;
  /** The last time at which it lacked an instance, or had just lost one. */
  troubledAt: number | undefined;
  downMs: number;
  restartsAtRepair: number;
}

export class ServiceComparison {
  /** The services that should have instances, but do not take part. */
  readonly unsteady: readonly string[];
  readonly #compared: ReadonlyMap<string, Compared>;
  #observedAt: number;

  /** `previous` is the comparison of the previous round. The drill's own faults must not make a service count as a crash loop. */
  constructor(views: readonly ServiceView[], now: number, previous?: ServiceComparison) {
    const wasCompared = (id: string): boolean => previous !== undefined && previous.#compared.has(id);
    const isSteady = (view: ServiceView): boolean =>
      readyOf(view) > 0 && !isRollingOut(view) && (view.unstable.crashing.length === 0 || wasCompared(view.id));
    const expected = views.filter(({ desired, status }) => desired > 0 && status !== "removing");
    const { steady = [], unsteady = [] } = Object.groupBy(expected, (view) => (isSteady(view) ? "steady" : "unsteady"));
    this.unsteady = unsteady.map(({ id }) => id);
    this.#compared = new Map(steady.map((view) => [view.id, { before: view, view, troubledAt: undefined, downMs: 0, restartsAtRepair: 0 }]));
    this.#observedAt = now;
  }

  /** The time since the previous call counts for the previous state. */
  observe(views: readonly ServiceView[], now: number): void {
    const byId = new Map(views.map((view) => [view.id, view]));
    for (const [id, service] of this.#compared) {
      const [earlier, view] = [service.view, byId.get(id)];
      if (earlier !== undefined && !isChanged(service) && readyOf(earlier) === 0 && wantedOf(service.before, earlier) > 0)
        service.downMs += now - this.#observedAt;
      if (view !== undefined && !isChanged(service)) service.before = followRollback(service.before, view);
      service.view = view;
      if (view === undefined || isChanged(service)) continue;
      const lacksInstances = [earlier ?? view, view].some((each) => readyOf(each) < wantedOf(service.before, view));
      if (lacksInstances || view.restarts > (earlier ?? view).restarts) service.troubledAt = now;
    }
    this.#observedAt = now;
  }

  markRepair(): void {
    for (const service of this.#compared.values()) service.restartsAtRepair = service.view?.restarts ?? 0;
  }

  /** Whether no service takes part. */
  get isEmpty(): boolean {
    return this.#compared.size === 0;
  }

  /** Whether a rollout has begun to replace instances, even if it has stopped none yet. */
  get hasReplacements(): boolean {
    return this.#compared.values().some(({ before, view }) => view?.runVersion !== before.runVersion);
  }

  /** The ids of the services that have not recovered yet. */
  get awaited(): string[] {
    return this.#unrecovered().map(({ before }) => before.id);
  }

  /** Whether waiting longer may help, because an awaited service is on its way. */
  get isStarting(): boolean {
    return this.#unrecovered().some(isStarting);
  }

  get findings(): string[] {
    return this.#unrecovered().map(findingOf);
  }

  get reports(): ServiceReport[] {
    const affected = [...this.#compared.values()].filter((service) => service.troubledAt !== undefined || this.#isAwaited(service));
    return affected.map((service) => ({
      id: service.before.id,
      outcome: isChanged(service) ? "changed" : this.#isRecovered(service) ? "recovered" : "degraded",
      ready_before: readyOf(service.before),
      ready_after: service.view === undefined ? 0 : readyOf(service.view),
      down_ms: Math.round(service.downMs),
    }));
  }

  #unrecovered(): Compared[] {
    return [...this.#compared.values()].filter((service) => this.#isAwaited(service));
  }

  #isAwaited(service: Compared): boolean {
    return !isChanged(service) && !this.#isRecovered(service);
  }

  #isRecovered({ before, view, troubledAt = -Infinity }: Compared): boolean {
    // After a takeover, the framework lists instances as ready before it has confirmed that they run.
    return this.#observedAt - troubledAt >= STEADY_MS && view!.counts.running >= Math.min(before.counts.running, wantedOf(before, view!));
  }
}

function findingOf(service: Compared): string {
  const { before, view } = service;
  const [ready, wanted] = [readyOf(view!), wantedOf(before, view!)];
  const wasStarting = isStarting(service) && !keepsFailing(service);
  const ifReady = wasStarting ? "has only just got its instances back" : "does not keep its instances ready";
  const finding = `the service ${before.id} ${ready < wanted ? `has ${ready} of ${wanted} instances ready` : ifReady}: ${view!.health.reason}`;
  return wasStarting ? `${finding}; it was still starting, and a longer --recovery-timeout gives it more time` : finding;
}

/** The fault itself may end each instance once, and the framework may notice that only after the repair. */
function keepsFailing({ before, view, restartsAtRepair }: Compared): boolean {
  return view!.restarts - restartsAtRepair > readyOf(before);
}

function isRollingOut({ status, canary }: ServiceView): boolean {
  return status === "deploying" && (canary === undefined || canary.state === "starting");
}

/** The fault itself can make a canary fail. The service must then return with its earlier version. */
function followRollback(before: ServiceView, { rollout, version, runVersion, desired }: ServiceView): ServiceView {
  const isRolledBack = rollout?.state === "rolling_back" || rollout?.state === "rolled_back";
  if (before.canary === undefined || !isRolledBack || rollout.failure?.runVersion !== before.runVersion) return before;
  return { ...before, version, runVersion, desired: Math.min(before.desired, desired) };
}

/** A database without a primary has ready instances, but serves no client. */
function readyOf({ counts, notices }: ServiceView): number {
  return notices?.some(({ code }) => code === "no_primary") ? 0 : counts.ready;
}

/** An autoscaler may remove instances, and a program may finish its work. But a server that exits with 0, as most do on SIGTERM, is missing. */
function wantedOf(before: ServiceView, now: ServiceView): number {
  const isServer = needsBackends(now) || now.app.healthChecks.length > 0;
  const finished = isServer ? 0 : (now.ended ?? 0) - (before.ended ?? 0);
  return Math.min(readyOf(before), before.desired - finished, now.app.autoscale === undefined ? Infinity : now.app.instances);
}

/** An autoscaler's changes make new versions too, but they are not the owner's. */
function isChanged({ before, view }: Compared): boolean {
  if (view === undefined || view.status === "removing") return true;
  return view.app.autoscale === undefined ? view.version !== before.version : view.runVersion !== before.runVersion;
}

function isStarting(service: Compared): boolean {
  const { before, view, restartsAtRepair } = service;
  const { counts, unstable, restarts, waiting, canary } = view!;
  // While both versions fail, the framework lists no crash loop.
  if (canary !== undefined && keepsFailing(service)) return false;
  if (unstable.crashing.length > 0) return restarts <= restartsAtRepair;
  const isLaunched = counts.staged + counts.running > counts.ready || counts.ready >= wantedOf(before, view!);
  return isLaunched || waiting.some(({ code }) => code === "backoff" || code === "volume");
}
