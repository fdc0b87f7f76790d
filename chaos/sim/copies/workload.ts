/** The user who moves and recovers instances. The other commands, and the comparison with the hosts, are those of `ServicesWorkload`. */
import type { IndexCopiesView } from "../../../src/frameworks/services/copy-views.ts";
import { wantsCopy } from "../../../src/frameworks/services/definitions/durability.ts";
import type { Queries } from "../../../src/frameworks/services/machine/views/queries.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { CopyObservations } from "../../history/copy-events.ts";
import { ARCHIVE } from "../../history/disk-faults.ts";
import type { Instances } from "../built-in/instances.ts";
import type { ServicesWorkload } from "../built-in/services-workload.ts";
import type { BuiltInWorkload } from "../built-in/workload.ts";
import type { SimCluster } from "../cluster.ts";
import { healAt } from "../plan.ts";
import { WALL_START } from "../world/virtual-time.ts";
import type { CopyCommand } from "./plan.ts";
import { COPY_SERVICES, EVERY_SECONDS, GUEST_SERVICES } from "./services.ts";

interface Index extends IndexCopiesView {
  readonly service: string;
}

type Handler = (services: Services, target: number) => Promise<unknown> | undefined;

/** After healing, the user waits this long for the report of a host. */
const REPORT_WAIT_MS = 20_000;
const STAGING = "/staging";
const COPIED = [...COPY_SERVICES.map(({ id }) => id), ARCHIVE];

export class CopiesWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #services: ServicesWorkload;
  /** The last value of each subject, as JSON. */
  readonly #recorded = new Map<string, string>();
  #requests: number = 0;

  readonly #handlers: Readonly<Record<CopyCommand["name"], Handler>> = {
    move: (services, target) => this.#move(services, pick(indexesOf(services.queries), target), undefined),
    moveTo: (services, target) => this.#move(services, pick(indexesOf(services.queries), target), pick(this.#cluster.agents, target >> 2)!.name),
    recover: (services, target) => {
      const silent = indexesOf(services.queries).filter(({ hostState }) => hostState !== "up");
      return this.#recover(services, pick(silent, target));
    },
    goBack: (services, target) => {
      const index = pick(indexesOf(services.queries), target);
      const snapshot = index && pick(snapshotsOf(services, index), target >> 2);
      return snapshot === undefined ? undefined : this.#recover(services, index, snapshot);
    },
    recoverAs: (services, target) => {
      if (services.queries.service(STAGING) !== undefined) return this.#services.commands.remove(services, STAGING);
      const index = pick(indexesOf(services.queries), target);
      return index && this.#recover(services, index, pick(snapshotsOf(services, index), target >> 2), STAGING);
    },
    purgeReplaced: (services, target) => {
      const removal = pick(services.queries.removals(), target);
      return removal && this.#services.commands.purge(services, removal.app.id, removal.version);
    },
  };

  constructor(cluster: SimCluster, services: ServicesWorkload) {
    this.framework = services.framework;
    this.#cluster = cluster;
    this.#services = services;
    services.onWrites = (queries) => this.#recordViews(queries);
  }

  begin(): void {}

  give({ name, target }: CopyCommand): void {
    this.framework.newest.request(async (services) => {
      const pending = this.#handlers[name](services, target);
      if (pending === undefined) return;
      await pending;
      this.framework.observe("mark", { name: `copies: ${name}` });
    });
  }

  /** Does only what the manual leaves to the user. */
  poll(isHealed: boolean): void {
    if (!isHealed) return;
    this.framework.newest.request(async (services) => {
      if (services.queries.service(STAGING) !== undefined) await this.#services.commands.remove(services, STAGING);
      for (const index of indexesOf(services.queries)) await this.#repair(services, index);
    });
  }

  unmet(): string[] {
    const queries = this.framework.newest.active?.queries;
    if (queries === undefined) return [];
    return this.#copiedIndexes(queries).flatMap((subject) => {
      const { service, index, copies, transfer } = subject;
      const isAtRest = transfer === undefined || transfer.stage === "done" || transfer.stage === "failed";
      // A copy that is shown as kept does not go away by itself. The checker of I74 judges and counts those.
      const { hosts, kept } = copyHostsOf(queries, subject);
      const isCurrent = hosts.length === kept.length + 1 && copies.every(({ state }) => state === "current");
      return isAtRest && isCurrent ? [] : [`instance ${index} of ${service} has ${JSON.stringify({ copies, transfer })}`];
    });
  }

  /** The copy of an instance that has just started gets its time. */
  report(): void {
    const { time } = this.#cluster;
    const queries = this.framework.newest.active?.queries;
    if (queries === undefined) return;
    for (const subject of this.#copiedIndexes(queries)) this.framework.observe("copiesAtRest", copyHostsOf(queries, subject));
    const tasks = this.#copiedIndexes(queries).flatMap(({ service, index }) => queries.instances(service).filter((each) => each.index === index));
    const maxAgeMs = 3 * EVERY_SECONDS * 1_000;
    time.after(maxAgeMs / 2, () => tasks.forEach(({ taskId: task }) => this.framework.observe("copyExpected", { task, maxAgeMs })));
  }

  #repair(services: Services, subject: Index): Promise<unknown> | undefined {
    const { time, plan } = this.#cluster;
    const { service, index, hostState, copies, doubt } = subject;
    const { queries } = services;
    if (doubt !== undefined) {
      if (time.now < healAt(plan) + REPORT_WAIT_MS || !doubt.includes("mesarch data accept")) return undefined;
      // Each host that has not returned by now is off for good.
      this.framework.observe("recoveryRequested", { service, index });
      return services.accept(service, index, { isHostOff: true });
    }
    if (hostState === "gone" && copies.some(({ state }) => state !== "missing")) return this.#recover(services, subject);
    const isPlain = copies.some(({ problem }) => problem?.includes("takes no snapshots") === true);
    return isPlain && queries.service(service)?.deploymentId === undefined ? services.restart(service) : undefined;
  }

  #copiedIndexes(queries: Queries): Index[] {
    return indexesOf(queries).filter(({ service, index }) => {
      const { app } = queries.definition(service)!;
      return wantsCopy(app) && index < app.instances;
    });
  }

  #move(services: Services, index: Index | undefined, to: string | undefined): Promise<unknown> | undefined {
    return index && services.move(index.service, { index: index.index, requestId: String(++this.#requests), to });
  }

  /** The user states that the host is off only if that is true. A recovery from a host that was declared gone is such a statement. */
  #recover(services: Services, subject: Index | undefined, snapshot?: string, as?: string): Promise<unknown> | undefined {
    if (subject === undefined) return undefined;
    const { service, index, host } = subject;
    const { isOff: isHostOff = false, data } = this.#cluster.agents.find(({ name }) => name === host) ?? {};
    // A new agent on the same host can run another index.
    const siblings = services.queries.instances(service).flatMap((each) => (each.index === index ? [] : [each.taskId]));
    const isRunning = data?.writers.some((task) => task.startsWith(`${service.slice(1)}.`) && !siblings.includes(task)) === true;
    if (subject.hostState === "gone" && isRunning && as === undefined) return undefined;
    this.framework.observe("recoveryRequested", { service, index, snapshot, as });
    return services.recover(service, { index, requestId: String(++this.#requests), from: snapshot, isHostOff, as });
  }

  #recordViews(queries: Queries): void {
    for (const service of [...COPIED, STAGING]) {
      const view = queries.service(service);
      if (view === undefined) continue;
      this.#recordChange(service, "copiesWanted", { service, isWanted: wantsCopy(view.app) });
      for (const { index, transfer } of view.copies ?? []) {
        if (transfer === undefined) continue;
        const { id, kind, stage, toHost, message } = transfer;
        const lost = transfer.lost && { from: transfer.lost.from - WALL_START, until: transfer.lost.until - WALL_START };
        const images = kind === "move" && stage === "stopping" ? imagesOf(queries, service) : undefined;
        this.#recordChange(`${service} ${index}`, "transferShown", { service, index, id, kind, stage, toHost, lost, message, images });
      }
    }
  }

  #recordChange<K extends "copiesWanted" | "transferShown">(subject: string, op: K, value: CopyObservations[K]): void {
    const json = JSON.stringify(value);
    if (this.#recorded.get(subject) !== json) this.framework.observe(op, value as never);
    this.#recorded.set(subject, json);
  }
}

function indexesOf(queries: Queries): Index[] {
  return COPIED.flatMap((service) => (queries.service(service)?.copies ?? []).map((view) => ({ ...view, service })));
}

function copyHostsOf(queries: Queries, { service, index, copies }: Index): CopyObservations["copiesAtRest"] {
  const notices = (queries.service(service)?.notices ?? []).filter(({ code, indexes }) => code === "volume_kept" && indexes.includes(index));
  return { service, index, hosts: copies.flatMap(({ host }) => host ?? []), kept: notices.flatMap(({ copyHost }) => copyHost ?? []) };
}

function snapshotsOf({ queries }: Services, { service, index }: Index): string[] {
  const view = queries.copies(service).find((each) => each.index === index);
  return (view?.snapshots ?? []).map(({ id }) => id);
}

function pick<T>(items: readonly T[], target: number): T | undefined {
  return items[target % items.length];
}

function imagesOf(queries: Queries, service: string): string[] {
  const views = [...COPY_SERVICES, ...GUEST_SERVICES].flatMap(({ id }) => queries.service(id) ?? []);
  const wanted = views.filter(({ app, status }) => app.instances > 0 && status !== "removing");
  const users = wanted.filter(({ app }) => app.id === service || app.volumesFrom === service);
  return users.flatMap(({ app }) => app.container?.docker?.image ?? []);
}
