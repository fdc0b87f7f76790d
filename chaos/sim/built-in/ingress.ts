/**
 * An ingress without HAProxy. It applies each table late, and then takes time to finish its requests to the backends that have left.
 *
 * It follows the routes of two services. It applies each table up to 4 s late, and drains a backend for up to 4 s (I63, I64). From seed 256
 * on, it is also paused for 5 to 40 s, often just as the services framework is taken over.
 *
 * I81 compares its tables with each port that passes to another service. After a restore, that check makes an exception only if the
 * backup's list of ingresses lacks this one.
 */
import { FeedCopy } from "../../../src/frameworks/routing/feed-copy.ts";
import type { FeedPosition } from "../../../src/frameworks/routing/feed.ts";
import { keptBackendsOf, type ServedTable, tableToServe } from "../../../src/frameworks/routing/kept-routes.ts";
import { routeKey } from "../../../src/frameworks/services/definitions/routes.ts";
import { isListed } from "../../../src/frameworks/services/machine/instances/listing.ts";
import { feedPage } from "../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import { backendId, reportIngress } from "../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { RoutingState } from "../../../src/frameworks/services/features/routes/machine/routing-state.ts";
import { contactTime, currentVersion, isRemoving, type State } from "../../../src/frameworks/services/machine/state.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import { TaskState } from "../../../src/sdk/index.ts";
import type { RouteObservations, TasksByRoute } from "../../history/route-events.ts";
import { Chance } from "../world/chance.ts";
import type { Instances } from "./instances.ts";

type FrameworkFacts = Omit<RouteObservations["ingressTable"], "backends">;

const PAUSE_MS = 500;
/** The longest of each exceeds the framework's fixed wait before a kill. */
const LAGS_MS: readonly number[] = [5, 50, 500, 4_000];
const DRAINS_MS: readonly number[] = [0, 0, 1_000, 4_000];
const RECORD_EVERY_MS = 5_000;

export class SimIngress {
  readonly #framework: Instances<Services>;
  readonly #chance: Chance;
  readonly #copy = new FeedCopy();
  /** By backend id. */
  readonly #tasks = new Map<string, string>();
  /** By task id: when its last request ends. */
  readonly #draining = new Map<string, number>();
  /** By term, on that term's clock. */
  readonly #polledAt = new WeakMap<State, number>();
  #table: ServedTable | undefined;
  #listed: ReadonlySet<string> = new Set();
  #received: FeedPosition | undefined;
  #applied: FeedPosition | undefined;
  #recorded = { json: "", at: 0 };
  #pauses = 0;
  #lastPoll = { at: 0, wasPausedSince: false };
  #cancel = (): void => {};

  constructor(framework: Instances<Services>) {
    this.#framework = framework;
    this.#chance = new Chance(framework.world.seed, "ingress");
  }

  start(): void {
    this.#after(PAUSE_MS, () => this.#poll());
  }

  /** Stops the daemon, while its last table stays in effect. Returns a function that ends the pause. */
  pause(): () => void {
    this.#pauses += 1;
    return () => void (this.#pauses -= 1);
  }

  stop(): void {
    this.#cancel();
  }

  /** Records each decision to kill a task, with the facts on which the bounds of I64 depend. Call it when a term begins to serve. */
  watchKills({ machine }: Services): void {
    machine.read((state) => {
      const { tracker, now: servingSince } = state;
      for (const method of ["kill", "remove"] as const) {
        const original = tracker[method].bind(tracker);
        tracker[method] = (task: string, ...options: []): void => {
          if (tracker.get(task)?.phase === "launched") this.#recordKill(state, task, servingSince);
          original(task, ...options);
        };
      }
    });
  }

  /** Call it when a term begins to serve. */
  recordListing({ machine }: Services, generation: number): void {
    const known = machine.read((state) => [...state.of(RoutingState).known.byKey.values()]);
    this.#framework.observe("ingressListed", { generation, isListed: known.some(({ leftAt }) => leftAt === undefined) });
  }

  #after(ms: number, run: () => void): void {
    this.#cancel = this.#framework.world.time.after(ms, () => {
      if (this.#pauses === 0) return run();
      this.#lastPoll.wasPausedSince = true;
      this.#after(PAUSE_MS, run);
    });
  }

  #recordKill(state: State, task: string, servingSince: number): void {
    const { now, instances, orphans, tracker } = state;
    const instance = instances.byTaskId.get(task);
    const drain = (instance ?? orphans.byTaskId.get(task))?.drain;
    const polledAt = this.#polledAt.get(state);
    this.#framework.observe("serviceKill", {
      task,
      isUnreachable: tracker.get(task)!.status?.state === TaskState.TASK_UNREACHABLE,
      isServiceDown: instance?.service.instances.values().some(isListed) === false && instance.service.record.indexes.length > 0,
      waitedMs: drain === undefined ? 0 : Math.min(contactTime(state) - drain.since, now - servingSince),
      termMs: now - servingSince,
      polledMsAgo: polledAt === undefined ? undefined : now - polledAt,
      pausedMs: this.#lastPoll.wasPausedSince ? this.#framework.world.time.now - this.#lastPoll.at : 0,
    });
  }

  #poll(): void {
    const { newest, world } = this.#framework;
    for (const [task, endsAt] of this.#draining) {
      if (endsAt > world.time.now) continue;
      this.#draining.delete(task);
      this.#framework.observe("ingressDrained", { task });
    }
    const { active, process, term } = newest;
    if (active === undefined || process?.runs !== true || active.isCutOff) return this.start();
    const before = this.#received;
    const facts = active.machine.read((state) => this.#fetch(state, term.generation));
    const isChanged = before?.feed !== this.#received!.feed || before.revision !== this.#received!.revision;
    this.#after(isChanged ? this.#chance.pick(LAGS_MS) : 0, () => {
      this.#apply(facts);
      this.start();
    });
  }

  #fetch(state: State, generation: number): FrameworkFacts {
    this.#polledAt.set(state, state.now);
    this.#lastPoll = { at: this.#framework.world.time.now, wasPausedSince: false };
    const isNew = reportIngress(state, {
      id: "ingress",
      host: "ingress",
      httpPort: 80,
      applied: this.#applied,
      draining: [...this.#draining.keys()].map(backendId),
      keptBackends: this.#table && keptBackendsOf(this.#table),
    });
    if (isNew) this.#framework.newest.request(({ machine }) => machine.command(() => {}));
    for (let isComplete = false; !isComplete;) {
      const page = feedPage(state, this.#received);
      this.#copy.add(page);
      ({ position: this.#received, isComplete } = page);
    }
    const records = [...state.instances.byTaskId.values(), ...state.orphans.byTaskId.values()].map(({ record }) => record);
    for (const { taskId } of records) this.#tasks.set(backendId(taskId), taskId);
    const stopping = records.filter((record) => ("serviceId" in record ? record.stopReason : record.isStopping) !== undefined);
    const isAccepted = state.orphans.restore?.isAccepted === true;
    return {
      fetchedAt: this.#framework.world.time.now,
      generation,
      isAccepted,
      ready: readyTasks(state),
      stopping: stopping.map(({ taskId }) => taskId),
    };
  }

  #apply({ fetchedAt, ...facts }: FrameworkFacts): void {
    const { now } = this.#framework.world.time;
    this.#table = tableToServe(this.#table, this.#copy.table());
    this.#applied = this.#received;
    const backends: Record<string, string[]> = {};
    for (const pool of this.#table.services.values().flatMap(({ pools }) => pools)) {
      const routes = [...pool.httpRoutes.map(({ host }) => host), ...pool.tcpPorts.map((publicPort) => routeKey({ publicPort }))];
      for (const route of routes) backends[route] = pool.backends.map(({ id }) => this.#tasks.get(id)!);
    }
    const listed = new Set(Object.values(backends).flat());
    for (const task of this.#listed.difference(listed)) this.#draining.set(task, now + this.#chance.pick(DRAINS_MS));
    for (const task of listed) this.#draining.delete(task);
    this.#listed = listed;
    const json = JSON.stringify([backends, facts]);
    if (json === this.#recorded.json && now < this.#recorded.at + RECORD_EVERY_MS) return;
    this.#recorded = { json, at: now };
    this.#framework.observe("ingressTable", { backends, fetchedAt, ...facts });
  }
}

/** Reads the definitions and instances, and not the indexes from which the routing table is built. */
function readyTasks({ services }: State): TasksByRoute {
  const ready: Record<string, string[]> = {};
  for (const service of services.values().filter((each) => !isRemoving(each))) {
    const tasks = [...service.instances.values()].filter(({ isReady }) => isReady).map(({ record }) => record.taskId);
    for (const route of currentVersion(service).app.routes ?? []) ready[routeKey(route)] = tasks;
  }
  return ready;
}
