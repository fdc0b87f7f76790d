/** Runs the framework's notifications with two simulated channels. It breaks services, and repairs each one when its user is notified. */
import type { Incident } from "../../../src/frameworks/services/features/notifications/alerts/incident.ts";
import type { Outbox } from "../../../src/frameworks/services/features/notifications/alerts/outbox.ts";
import { keyOf } from "../../../src/frameworks/services/features/notifications/alerts/problem.ts";
import { startAlerts } from "../../../src/frameworks/services/features/notifications/alerts/start.ts";
import type { Notification } from "../../../src/frameworks/services/features/notifications/channels/notification.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import { type FrameworkStore, MesarchError } from "../../../src/sdk/index.ts";
import { delay } from "../../../src/util/async/abort.ts";
import { SERVICE_DEADLINE_MS } from "../../checkers/alerts.ts";
import type { MonitoringObservations } from "../../history/monitoring-events.ts";
import type { ActiveTerm, Instances } from "../built-in/instances.ts";
import { definitionOf } from "../built-in/service-definitions.ts";
import type { BuiltInWorkload } from "../built-in/workload.ts";
import { Chance } from "../world/chance.ts";
import type { SimCluster } from "../cluster.ts";
import { healAt } from "../plan.ts";
import { WALL_START } from "../world/virtual-time.ts";
import { SimOperator } from "./operator.ts";
import { type AlertsPlan, isWithin, type Outage } from "./plan.ts";
import { complainingLog, FORCE, repairAfterRestore, termName, unmetOf } from "./shared.ts";

/** Only the second one fails. */
const CHANNELS = ["ops", "chat"] as const;
const LATENCIES_MS = [5, 50, 2_000];
const DELIVERY_TIMEOUT_MS = 10_000;
/** An instance is ready after 2 s. Two failures before that are a crash loop, but two later ones are not. */
const SERVICES: Readonly<Record<Outage["service"], { readonly lifetimeMs: number; readonly fields: object }>> = {
  "/down": { lifetimeMs: 3_000, fields: { backoffSeconds: 600, maxLaunchDelaySeconds: 600 } },
  "/crashing": { lifetimeMs: 0, fields: {} },
};
const EXIT_EVERY_MS = 500;
const RESTART_MS = 1_000;
/** A failed rollout stays open until the next one, which this user does not start. */
const ENDING_KINDS: ReadonlySet<Incident["kind"]> = new Set(["host", "master", "service"]);

const utf8 = new TextDecoder();

export class AlertsWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #plan: AlertsPlan;
  readonly #chance: Chance;
  readonly #stores = new WeakMap<Services, ObservedStore>();
  /** By service id: when its problem was first received. */
  readonly #notifiedAt = new Map<string, number>();
  /** The services whose outage has not ended, or has yet to begin. */
  readonly #unrepaired: Set<string>;
  #hostNotifiedAt: number = Infinity;

  constructor(framework: Instances<Services>, cluster: SimCluster, plan: AlertsPlan) {
    this.framework = framework;
    this.#cluster = cluster;
    this.#plan = plan;
    this.#chance = new Chance(cluster.plan.seed, "alerts");
    this.#unrepaired = new Set(plan.outages.map(({ service }) => service));
    framework.onActive((active) => this.#startTerm(active));
  }

  begin(): void {
    const { time } = this.#cluster;
    for (const outage of this.#plan.outages) {
      const { service: id, at } = outage;
      this.framework.newest.request((services) => services.apply(definitionOf({ id, instances: 1, fields: SERVICES[id].fields }, "1", 0), FORCE));
      time.after(at - time.now, () => {
        this.framework.observe("serviceOutage", { service: id, on: true });
        this.#continueOutage(outage);
      });
    }
  }

  poll(isHealed: boolean): void {
    for (const { service } of this.#plan.outages) {
      this.framework.newest.request(async (services) => {
        if (isHealed) await repairAfterRestore(services, this.#cluster, service);
        if (!this.#unrepaired.has(service) && services.queries.service(service)?.counts.ready === 0) await services.resetBackoff(service);
      });
    }
  }

  unmet(): string[] {
    const { active } = this.framework.newest;
    if (active === undefined) return ["an active instance"];
    const { incidents, pending } = this.#stores.get(active)!;
    return [
      ...[...this.#unrepaired].map((service) => `the outage of ${service} continues`),
      ...this.#plan.outages.flatMap(({ service }) => unmetOf(active, this.#cluster, service)),
      ...(incidents?.filter(({ kind }) => ENDING_KINDS.has(kind)).map(({ key }) => `the problem ${key} is open`) ?? ["no incidents are stored"]),
      ...pending.map(({ notification, to }) => `"${notification.title}" waits for ${to.join(" and ")}`),
    ];
  }

  report(): void {
    this.framework.observe("alertsSettled", { channels: CHANNELS });
  }

  #startTerm(active: ActiveTerm<Services>): void {
    const { framework: services, term, process, random } = active;
    const store = new ObservedStore(term.store);
    this.#stores.set(services, store);
    startAlerts(
      { store, signal: term.signal },
      {
        services,
        channels: {
          names: () => CHANNELS,
          deliver: (channel, notification) => this.#deliver(active, channel, notification),
          noteRefusal: (channel, notification) =>
            this.framework.observe("alertReceived", { ...this.#describe(active, channel, notification), isRefused: true }),
        },
        operator: new SimOperator(this.#cluster.network, process, term.session),
        log: complainingLog(this.framework, /^notifications cannot be stored/),
        clock: process.clock,
        newId: () => random.hex(16),
      },
    );
  }

  /** A failing channel refuses a request, or takes it and never responds. */
  async #deliver(active: ActiveTerm<Services>, channel: string, notification: Notification): Promise<void> {
    const { term, process } = active;
    const { time } = this.#cluster;
    const { id, event, items } = notification;
    const value = this.#describe(active, channel, notification);
    await delay(this.#chance.pick(LATENCIES_MS), term.signal, process.clock);
    const isFailing = channel === CHANNELS[1] && this.#plan.channelFailures.some((window) => isWithin(window, time.now));
    if (isFailing && this.#chance.happens(0.7)) throw new MesarchError("unavailable", "the channel refused the connection");
    if (channel === CHANNELS[1] && event === this.#plan.refusedEvent && items.length > 0) throw new MesarchError("refused", "the filter refused it");
    const substituted = /^(.*)-(title|notice)$/.exec(id)?.[1];
    if (substituted !== undefined) this.framework.observe("alertSubstituted", { channel, id: substituted });
    else this.framework.observe("alertReceived", isFailing ? { ...value, isUnanswered: true } : value);
    if (event === "problem") this.#notifyUser(notification);
    if (time.now + RESTART_MS < healAt(this.#cluster.plan) && this.#chance.happens(this.#plan.crashShare)) this.#crash(process.host);
    await delay(isFailing ? DELIVERY_TIMEOUT_MS : LATENCIES_MS[0]!, term.signal, process.clock);
    if (isFailing) throw new MesarchError("timed_out", "the channel did not respond");
  }

  #describe(
    { framework: services, term }: ActiveTerm<Services>,
    channel: string,
    notification: Notification,
  ): MonitoringObservations["alertReceived"] {
    const { id, event, items, time } = notification;
    const subjects = items.map(({ kind, subject }) => keyOf(kind, subject));
    const impaired = subjects.filter((_, index) => items[index]!.message.includes(" gets no new tasks, because "));
    const isStored = this.#stores.get(services)!.storedIds.has(id);
    return { channel, term: termName(term), id, event, subjects, impaired, createdAt: Date.parse(time) - WALL_START, isStored };
  }

  #crash(host: string): void {
    const { time, write } = this.#cluster;
    const instance = this.framework.all.find((each) => each.host === host)!;
    const record = (on: boolean): void =>
      write({ actor: "nemesis", kind: "fault", op: "fault", value: { name: "killInstance", targets: [`framework/${this.framework.name}`], on } });
    instance.kill();
    record(true);
    time.after(RESTART_MS, () => {
      instance.start();
      record(false);
    });
  }

  #notifyUser({ items }: Notification): void {
    const { now } = this.#cluster.time;
    for (const { kind, subject } of items) {
      if (kind === "host") this.#hostNotifiedAt = Math.min(this.#hostNotifiedAt, now);
      else if (kind === "service" && !this.#notifiedAt.has(subject)) this.#notifiedAt.set(subject, now);
    }
  }

  /** A consequence of a lost host is not reported by itself (27.2). So once a host was reported, the user repairs all services after the faults. */
  #continueOutage(outage: Outage): void {
    const { time, plan, agents } = this.#cluster;
    const { service, repairMs } = outage;
    const notifiedAt = this.#notifiedAt.get(service) ?? Infinity;
    const lookedAt = Math.min(notifiedAt, this.#hostNotifiedAt, healAt(plan) + SERVICE_DEADLINE_MS);
    if (time.now > Math.min(notifiedAt + repairMs, Math.max(lookedAt, healAt(plan)))) {
      this.#unrepaired.delete(service);
      return this.framework.observe("serviceOutage", { service, on: false });
    }
    for (const { host } of agents) {
      const runs = [...host.running].flatMap(([task, run]) => (task.startsWith(`${service.slice(1)}.`) ? [run] : []));
      for (const run of runs) if (host.ageOf(run)! >= SERVICES[service].lifetimeMs) host.finish(run, 1);
    }
    time.after(EXIT_EVERY_MS, () => this.#continueOutage(outage));
  }
}

/** The part of a term's store that the notifications use. It keeps what they have loaded from it, or have written to it. */
class ObservedStore {
  readonly storedIds = new Set<string>();
  /** Undefined until they are loaded or stored. */
  incidents: readonly Incident[] | undefined;
  pending: Outbox["entries"] = [];
  readonly #store: FrameworkStore;

  constructor(store: FrameworkStore) {
    this.#store = store;
  }

  get usage(): FrameworkStore["usage"] {
    return this.#store.usage;
  }

  async *entries(prefix?: string): ReturnType<FrameworkStore["entries"]> {
    for await (const entry of this.#store.entries(prefix)) {
      this.#keep(entry.value);
      yield entry;
    }
  }

  async write(changes: Parameters<FrameworkStore["write"]>[0]): Promise<number> {
    const version = await this.#store.write(changes);
    for (const { value } of changes) if (value instanceof Uint8Array) this.#keep(value);
    return version;
  }

  #keep(value: Uint8Array): void {
    const { incidents = this.incidents, entries = this.pending } = JSON.parse(utf8.decode(value)) as Partial<Outbox & { incidents: Incident[] }>;
    [this.incidents, this.pending] = [incidents, entries];
    for (const { notification } of entries) this.storedIds.add(notification.id);
  }
}
