/** The processes of one built-in framework: the product's own election, term and machine, without the HTTP API. */
import type { ActiveFramework, Framework, Log } from "../../../src/frameworks/common/framework.ts";
import { runTerm } from "../../../src/frameworks/common/run-term.ts";
import { type Clock, MesarchError, type Term } from "../../../src/sdk/index.ts";
import { Campaign } from "../../../src/sdk/store/campaign.ts";
import type { Random } from "../../../src/util/base/random.ts";
import type { EventOf, ObservationName, Unrecorded } from "../../history/event.ts";
import { Recorder } from "../../history/recorder.ts";
import { Chance } from "../world/chance.ts";
import { SdkTransport } from "../world/sdk-transport.ts";
import { silentTelemetry } from "../world/telemetry.ts";
import { SimProcess } from "../world/virtual-time.ts";
import type { OperatorsWorld } from "../actors/watchers.ts";
import { type CrashPoint, recordedTerm } from "./recorded-term.ts";

type Running = Pick<ActiveFramework, "done">;
type Start<Active> = (term: Term, outside: { readonly log: Log; readonly clock: Clock; readonly random: Random }) => Promise<Active>;

/** A term whose framework has loaded its state. */
export interface ActiveTerm<Active> {
  readonly framework: Active;
  readonly term: Term;
  readonly process: SimProcess;
  readonly random: Random;
}

const FAILOVER_TIMEOUT_S = 7 * 86_400;

export class Instances<Active extends Running = Running> {
  readonly name: string;
  readonly world: OperatorsWorld;
  readonly info: Omit<Framework, "start">;
  readonly startTerm: Start<Active>;
  readonly recorder: Recorder;
  readonly all: readonly Instance<Active>[];
  readonly #listeners: ((active: ActiveTerm<never>) => void)[] = [];

  constructor(world: OperatorsWorld, info: Omit<Framework, "start">, startTerm: Start<Active>) {
    this.name = info.name;
    this.world = world;
    this.info = info;
    this.startTerm = startTerm;
    this.recorder = new Recorder(() => world.time.now, { write: world.write, close: () => {} });
    this.all = [1, 2].map((number) => new Instance(this, `${info.name}-${number}`));
  }

  /** The instance that has had the latest term. It may have failed since. */
  get newest(): Instance<Active> {
    return this.all.toSorted((a, b) => b.term.generation - a.term.generation || b.term.number - a.term.number)[0]!;
  }

  /** Calls the listener in each term, so that it can start the loops that the product's host runs beside the framework. */
  onActive(listener: (active: ActiveTerm<Active>) => void): void {
    this.#listeners.push(listener);
  }

  announce(active: ActiveTerm<Active>): void {
    for (const listener of this.#listeners) listener(active as ActiveTerm<never>);
  }

  observe<K extends ObservationName>(op: K, value: EventOf<K>["value"], t?: number): void {
    this.recorder.record({ actor: `framework/${this.name}`, kind: "observe", op, value, t } as Unrecorded);
  }

  complain(message: string): void {
    this.observe("complaint", { of: this.name, message });
  }
}

export class Instance<Active extends Running = Running> {
  readonly host: string;
  /** The host that it names to the masters (18.10). It keeps its own links, so it can outlive that host's agent. */
  namedHost: string | undefined;
  term: Pick<Term, "generation" | "number"> = { generation: -1, number: 0 };
  process: SimProcess | undefined;
  /** The framework, while this instance believes that it is the active one. */
  active: Active | undefined;
  /** The process dies when it next reaches this point. */
  crashPoint: CrashPoint | undefined;
  readonly #framework: Instances<Active>;
  #campaign: Campaign | undefined;
  #isStopping = false;
  #starts = 0;

  constructor(framework: Instances<Active>, host: string) {
    this.#framework = framework;
    this.host = host;
  }

  /** Does nothing to a process that is running, except to cancel its crash. */
  start(): void {
    this.crashPoint = undefined;
    if (this.#isStopping) this.kill();
    if (this.process !== undefined) return;
    this.#starts += 1;
    this.process = new SimProcess(this.#framework.world.time, `framework/${this.host}`, this.host);
    this.#run(this.process).catch((error: unknown) => this.#framework.complain(`${this.host} ended: ${String(error)}`));
  }

  kill(): void {
    this.process?.kill();
    this.process = undefined;
    this.active = undefined;
    this.#isStopping = false;
  }

  /** Hands over to the standby, as on SIGTERM. */
  stop(): void {
    this.#isStopping = true;
    this.process?.deliver(() => void this.#campaign?.close());
  }

  /** Delivers a user's request, which a frozen process receives when it resumes. The framework may refuse it. */
  request(handle: (active: Active) => Promise<unknown>): void {
    this.process?.deliver(() => {
      if (this.active === undefined) return;
      handle(this.active).catch((error: unknown) => {
        if (!(error instanceof MesarchError) || error.code === "internal") this.#framework.complain(`a request failed: ${String(error)}`);
      });
    });
  }

  async #run(process: SimProcess): Promise<void> {
    const { world, name, info, recorder, startTerm } = this.#framework;
    const { clock } = process;
    const { random } = new Chance(world.seed, `${this.host}/${this.#starts}`);
    const { log } = silentTelemetry(process.name, world.write);
    const subscription = {
      framework: name,
      failoverTimeoutMs: FAILOVER_TIMEOUT_S * 1_000,
      ...(name === "services" && { movesTasks: true as const }),
    };
    const transport = new SdkTransport({
      network: world.network,
      process,
      asks: () => recorder.invoke(`framework/${name}`, "subscribe", subscription),
    });
    const framework = { ...info, id: name, user: "root", failoverTimeoutSeconds: FAILOVER_TIMEOUT_S };
    const host = this.namedHost;
    this.#campaign = new Campaign(
      { masters: world.masters, address: this.host, host, framework, clock, watchHosts: info.watchHosts, watchAgents: info.watchAgents },
      { transport, random },
    );
    for await (const term of this.#campaign) {
      this.term = term;
      const value = { framework: name, term: term.number, generation: term.generation, ...(host !== undefined && { host }) };
      world.write({ actor: process.name, kind: "observe", op: "frameworkTerm", value });
      const recorded = recordedTerm(term, {
        framework: name,
        recorder,
        process,
        transport,
        isSuperseded: () => this.#framework.newest.term !== term,
        reached: (point) => point === this.crashPoint && this.kill(),
      });
      const setActive = (active?: Active): void => {
        if (!process.alive) return;
        this.active = active;
        if (active !== undefined) this.#framework.announce({ framework: active, term: recorded, process, random });
      };
      await runTerm(recorded, { log, clock, start: () => startTerm(recorded, { log, clock, random }), setActive });
    }
  }
}
