/**
 * One stream to every master, always open: a new leader then needs no connection to be built, only a word. A lost one
 * is dialled again at once, then with growing pauses. Masters tell of each other, so that one of them is enough to begin.
 */
import { acceptOrigin } from "../api/call-traces.ts";
import { abortable, delay, onAbort } from "../util/async/abort.ts";
import { backoff } from "../util/base/backoff.ts";
import type { Clock } from "../util/async/clock.ts";
import type { Random } from "../util/base/random.ts";
import type { Input, LinkId } from "../core/agent/input.ts";
import { MasterBook } from "../core/model/master-book.ts";
import type { KnownMasters, MasterDialer, MasterLink } from "../core/interfaces/master-links.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { acceptTraceparent } from "../telemetry/traces/traceparent.ts";
import type { AgentMessage, MasterBatch, MasterList } from "../wire/gen/mesarch/v1/agents.ts";

export interface MasterLinksOptions {
  readonly dialer: MasterDialer;
  /** host:port of the masters that the agent was told of. */
  readonly masters: readonly string[];
  /** Default: what masters name is forgotten with this process. */
  readonly known?: KnownMasters | undefined;
  /** Empty while the agent belongs to none. */
  readonly clusterId: () => string;
  /** False when the machine cannot take more now: the link is closed, and nothing is lost by that. */
  readonly submit: (input: Input) => boolean;
  /** Takes what the machine has to hear. */
  readonly deliver: (input: Input) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Without any link for so long it is said whom the agent dials. */
const ALONE_MS = 1_000;
/** A link that held this long was not a failed attempt: pauses start over. */
const STEADY_MS = 5_000;

export class MasterLinks {
  readonly #options: MasterLinksOptions;
  readonly #book: MasterBook;
  readonly #links = new Map<LinkId, { readonly link: MasterLink; readonly address: string }>();
  /** By name: a master may have several addresses, and an agent that came by two of them would meet itself. */
  readonly #byMaster = new Map<string, MasterLink>();
  /** By address: what ends the link to it. */
  readonly #kept = new Map<string, AbortController>();
  readonly #running = new Set<Promise<void>>();
  #stopped = false;
  #cancelWord = (): void => {};
  #lastId = 0;

  constructor(options: MasterLinksOptions) {
    this.#options = options;
    this.#book = new MasterBook(options.masters, options.known?.addresses ?? []);
  }

  /** Keeps the links until the signal fires; resolves when all are closed. */
  async run(signal: AbortSignal): Promise<void> {
    this.#sayIfAlone();
    for (const address of this.#book.all) this.#begin(address);
    await new Promise<void>((resolve) => void onAbort(signal, resolve));
    this.#stopped = true;
    this.#cancelWord();
    for (const ending of this.#kept.values()) ending.abort(signal.reason);
    await Promise.all(this.#running);
  }

  send(link: LinkId, message: AgentMessage): void {
    this.#links.get(link)?.link.send(message);
  }

  close(link: LinkId, reason: string): void {
    this.#links.get(link)?.link.close(reason);
  }

  /** host:port by which its master was dialled; undefined: it is closed. */
  addressOf(link: LinkId): string | undefined {
    return this.#links.get(link)?.address;
  }

  /** Those of the open links. */
  get addresses(): string[] {
    return Array.from(this.#links.values(), ({ address }) => address);
  }

  #begin(address: string): void {
    const ending = new AbortController();
    this.#kept.set(address, ending);
    const running = this.#keep(address, ending.signal).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** What a master says that all masters are. Of a cluster that is not this agent's nothing is learned. */
  #heardOf({ clusterId, masters }: MasterList): void {
    const own = this.#options.clusterId();
    if (this.#stopped || (own !== "" && clusterId !== own)) return;
    const { added, dropped } = this.#book.named(masters.map(({ address }) => address));
    for (const address of dropped) {
      this.#kept.get(address)?.abort(new Error("the other masters no longer list it"));
      this.#kept.delete(address);
    }
    for (const address of added) this.#begin(address);
    if (added.length + dropped.length > 0) this.#options.known?.keep(this.#book.learned);
  }

  async #keep(address: string, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    let pauses = this.#pauses();
    while (!signal.aborted) {
      const openedAt = clock.now();
      try {
        const reason = await this.#one(address, signal);
        log.info(`link to master ${address} closed: ${reason}`);
      } catch (error) {
        if (signal.aborted) return;
        log.warn(`no connection to master ${address}`, { error });
      }
      if (clock.now() - openedAt > STEADY_MS) pauses = this.#pauses();
      await delay(pauses.next().value, signal, clock).catch(() => {});
    }
  }

  /** One link, from dialling to its end; resolves with why it ended. */
  async #one(address: string, signal: AbortSignal): Promise<string> {
    const { dialer, deliver } = this.#options;
    const id = (this.#lastId += 1);
    const link = await dialer.dial(address, (batch) => this.#heard(id, batch) || link.close("the agent is overloaded"), signal);
    const { master } = link;
    const other = this.#byMaster.get(master);
    if (other !== undefined) {
      link.close("it is linked by another address");
      await abortable(other.closed, signal);
      return `it is ${master}, which was linked by another address`;
    }
    if (master !== "") this.#byMaster.set(master, link);
    const stopListening = onAbort(signal, () => link.close("the agent stops"));
    this.#links.set(id, { link, address });
    deliver({ kind: "linkOpened", link: id });
    const reason = await link.closed;
    stopListening();
    this.#links.delete(id);
    if (master !== "") this.#byMaster.delete(master);
    deliver({ kind: "linkClosed", link: id });
    this.#sayIfAlone();
    return reason;
  }

  /** False when the machine cannot take it. */
  #heard(id: LinkId, batch: MasterBatch): boolean {
    for (const { body } of batch.messages) {
      if (body?.$case === "launch") Object.assign(body.value, acceptOrigin(body.value));
      else if (body?.$case === "kill") body.value.traceparent = acceptTraceparent(body.value.traceparent);
      else if (body?.$case === "masters") this.#heardOf(body.value);
    }
    return this.#options.submit({ kind: "fromMaster", link: id, batch });
  }

  /** Once for each time that it is: nothing else would tell a wrong address from a cluster that is away. */
  #sayIfAlone(): void {
    const { clock, dialer, log } = this.#options;
    if (this.#links.size > 0 || this.#stopped) return;
    this.#cancelWord();
    const say = async (): Promise<void> => {
      if (this.#links.size > 0) return;
      const said = this.#book.all.map(async (address) => `${address} ${(await dialer.whyNot?.(address)) ?? "does not answer"}`);
      log.warn(`no master can be reached yet: ${(await Promise.all(said)).join("; ")}`);
    };
    this.#cancelWord = clock.after(ALONE_MS, () => void say());
  }

  #pauses(): Generator<number, never, void> {
    return backoff({ baseMs: 50, maxMs: 3_000, random: () => this.#options.random.uniform() });
  }
}
