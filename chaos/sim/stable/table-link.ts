/** Carries the agents' polls to the services framework's own endpoint, in place of HTTP. Until the healing, it delays them. */
import type { ServicesRequest } from "../../../src/core/interfaces/services-api.ts";
import type { TablesResponse } from "../../../src/core/model/network/group-table.ts";
import { groupTables } from "../../../src/frameworks/services/features/names/agent-endpoint.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import { type ApiRequest, MesarchError } from "../../../src/sdk/index.ts";
import { abortable, anySignal, delay, onAbort } from "../../../src/util/async/abort.ts";
import type { StableObservations } from "../../history/stable-events.ts";
import type { Instance, Instances } from "../built-in/instances.ts";
import { Chance } from "../world/chance.ts";
import type { SimCluster } from "../cluster.ts";
import { healAt } from "../plan.ts";
import type { SimProcess } from "../world/virtual-time.ts";
import { STABLE_SERVICES } from "./services.ts";

type Contact = StableObservations["stableFollower"];

interface ServingTerm {
  readonly services: Services;
  readonly instance: Instance<Services>;
  readonly process: SimProcess;
  readonly term: Instance["term"];
}

/** These reach past the times after which the framework gives up an agent. */
const TAKEOVER_LAGS_MS: readonly number[] = [5, 5, 500, 12_000, 20_000, 40_000];
const POLL_LAGS_MS: readonly number[] = [500, 4_000, 4_000, 12_000, 25_000];
const SLOW_POLL_SHARE = 0.1;
const LATENCY_MS = 1;
/** The bounds of 22.5 and 22.6, written out. The framework's clock counts whole milliseconds. */
const POLL_MS = 20_000;
const LATE_MS = 10_000 - 2;
const LOST_MS = 30_000 - 2;

/** The connection of one host. */
export class TableLink {
  readonly #cluster: SimCluster;
  readonly #framework: Instances<Services>;
  readonly #host: string;
  readonly #chance: Chance;
  readonly #onSent: (services: Services, response: TablesResponse) => void;
  #terms: number = 0;
  /** The term that the agent knows of, and the signal that ends its open calls when it learns of another. */
  #known: { readonly number: number; readonly serving: ServingTerm; readonly takeover: AbortController } | undefined;
  #polls: number = 0;
  #state: Contact["state"] = "lost";
  #cancelExpiry = (): void => {};

  constructor(cluster: SimCluster, framework: Instances<Services>, host: string, onSent: (services: Services, response: TablesResponse) => void) {
    this.#cluster = cluster;
    this.#framework = framework;
    this.#host = host;
    this.#chance = new Chance(cluster.plan.seed, `stable/link/${host}`);
    this.#onSent = onSent;
  }

  /** Stands for the leader's list of instances (22.4). Call it when a term begins to serve. */
  announce(services: Services, instance: Instance<Services>): void {
    const serving = { services, instance, process: instance.process!, term: instance.term };
    if (!this.#isNewest(serving)) return;
    this.#polls += 1;
    this.#record("late", storedInstancesOn(services, this.#host));
    this.#after(LOST_MS, serving, () => this.#record("lost"));
    const number = ++this.#terms;
    this.#cluster.time.after(number > 1 && this.#isFaulty ? this.#chance.pick(TAKEOVER_LAGS_MS) : LATENCY_MS, () => {
      if (number < (this.#known?.number ?? 0)) return;
      this.#known?.takeover.abort(unavailable());
      this.#known = { number, serving, takeover: new AbortController() };
    });
  }

  async call(agent: SimProcess, { body, signal }: ServicesRequest): Promise<unknown> {
    const isSlow = this.#isFaulty && this.#chance.happens(SLOW_POLL_SHARE);
    await delay(isSlow ? this.#chance.pick(POLL_LAGS_MS) : LATENCY_MS, signal, agent.clock);
    if (this.#known?.serving.process.alive !== true) throw unavailable();
    const { serving, takeover } = this.#known;
    using ended = anySignal([signal, takeover.signal]);
    const closed = new AbortController();
    const close = (): void => this.#send(agent, serving.process, () => closed.abort());
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const respond = (settle: () => void): void => this.#send(serving.process, agent, settle);
    const cleanUps = [onAbort(ended.signal, close), agent.onDeath(close), serving.process.onDeath(() => respond(() => reject(unavailable())))];
    this.#send(agent, serving.process, () => {
      this.#serve(serving, body, closed.signal).then(
        (response) => respond(() => resolve(response)),
        (error: unknown) => respond(() => reject(error)),
      );
    });
    try {
      return await abortable(promise, ended.signal);
    } finally {
      for (const cleanUp of cleanUps) cleanUp();
    }
  }

  get #isFaulty(): boolean {
    return this.#cluster.time.now < healAt(this.#cluster.plan);
  }

  #send(from: SimProcess, to: SimProcess, arrive: () => void): void {
    const { time, network } = this.#cluster;
    if (network.passes(from.host, to.host)) time.afterInOrder(LATENCY_MS, () => to.deliver(arrive));
  }

  async #serve(serving: ServingTerm, body: unknown, signal: AbortSignal): Promise<TablesResponse> {
    const { services, instance } = serving;
    const active = instance.active === services ? services : undefined;
    const poll = active?.isCutOff === false && this.#isNewest(serving) ? ++this.#polls : undefined;
    const dueAt = this.#cluster.time.now + POLL_MS;
    if (poll !== undefined) {
      if (this.#state !== "polling") this.#record("polling");
      this.#expectPoll(dueAt, serving);
    }
    const request = { method: "POST", user: { principal: "" }, body: Buffer.from(JSON.stringify(body)) as Uint8Array, signal } as ApiRequest;
    try {
      const response = JSON.parse((await groupTables(active, request)).body as string) as TablesResponse;
      this.#onSent(services, response);
      return response;
    } catch (error) {
      if (!(error instanceof MesarchError) || error.code !== "unavailable") this.#framework.complain(`a poll failed: ${String(error)}`);
      throw error;
    } finally {
      const { now } = this.#cluster.time;
      if (poll === this.#polls && now < dueAt) this.#expectPoll(now, serving);
    }
  }

  #expectPoll(dueAt: number, serving: ServingTerm): void {
    this.#after(dueAt + LATE_MS - this.#cluster.time.now, serving, () => {
      this.#record("late");
      this.#after(LOST_MS - LATE_MS, serving, () => this.#record("lost"));
    });
  }

  /** Replaces the earlier timer. */
  #after(ms: number, serving: ServingTerm, run: () => void): void {
    this.#cancelExpiry();
    this.#cancelExpiry = this.#cluster.time.after(ms, () => this.#isNewest(serving) && run());
  }

  #isNewest({ services, process, term }: ServingTerm): boolean {
    return process.alive && !services.signal.aborted && this.#framework.newest.term === term;
  }

  #record(state: Contact["state"], clients?: readonly string[]): void {
    this.#state = state;
    this.#framework.observe("stableFollower", { host: this.#host, state, clients });
  }
}

/** A term can launch instances before it serves. Those do not show that their host has a table. */
function storedInstancesOn({ queries, machine }: Services, host: string): string[] {
  const idPrefix = machine.read(({ settings }) => settings.idPrefix);
  const instances = STABLE_SERVICES.flatMap(({ id }) => queries.instances(id));
  return instances.filter((instance) => instance.host === host && !instance.taskId.includes(idPrefix)).map(({ taskId }) => taskId);
}

function unavailable(): MesarchError {
  return new MesarchError("unavailable", "the agent cannot reach the services framework");
}
