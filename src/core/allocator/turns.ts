/**
 * Keeps frameworks that decline from starving the ones behind them. A framework without tasks has the smallest share, so it is offered an
 * agent first. If several of them answer slowly, the first one's filter has expired before the last one has declined.
 *
 * So a client that has declined these resources before lets a later client go first, once for each of its declines. That is the offer
 * which the later client would have got if all had answered immediately. A client that has not declined them never waits.
 *
 * Example, with the fair order A, B, W, and filters that have always expired:
 *
 *     offer   last turns      goes to
 *     1                       A, which declines
 *     2       A:1             B, which declines
 *     3       A:1 B:2         W, which launches: its last turn is older than A's decline
 *     4       A:1 B:2 W:3     A
 *
 * An old decline does not show what a client wants now. So it counts only in its own period and the next one. That does not depend on
 * its filter, which REVIVE can end at any time.
 */
import type { Resources } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import type { Client } from "./share-tree.ts";

/** Several parts of an agent can be on offer at the same time. Forgetting a decline only restores the plain order of shares. */
const MAX_DECLINES = 8;
/** The clients before a waiting one have at least this long to decline an agent, one after another. */
const PERIOD_MS = 5 * 60_000;

interface Decline {
  readonly resources: Resources;
  readonly turn: number;
  readonly period: number;
}

/** The answers of one client to the offers of one agent. Turns are numbered from 1. */
interface Answers {
  readonly launchTurn: number;
  /** Those since the launch, oldest first. */
  readonly declines: readonly Decline[];
}

/** The maps are weak, so that removing a client or an agent takes no pass over the others. */
type AnswerTable = WeakMap<Client, WeakMap<AgentLedger, Answers>>;

interface LastTurn {
  /** 0 if the client has had none. */
  readonly turn: number;
  readonly hasDeclined: boolean;
  /** The most comparisons of resources that the lookup took. */
  readonly comparisons: number;
}

const NO_ANSWERS: Answers = { launchTurn: 0, declines: [] };

export class Turns {
  /** By the period of the last answer, so that expiry drops a whole table. */
  #current: AnswerTable = new WeakMap();
  #previous: AnswerTable = new WeakMap();
  /** The clients that have resumed in this period. */
  #resumed: WeakSet<Client> = new WeakSet();
  /** The last turn before each client's latest REVIVE, and before the latest end of its suppression. */
  readonly #revivedAfter: WeakMap<Client, number> = new WeakMap();
  readonly #resumedAfter: WeakMap<Client, number> = new WeakMap();
  #period: number = 0;
  #lastTurn: number = 0;

  expire(now: number): void {
    const period = Math.floor(now / PERIOD_MS);
    if (period <= this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : new WeakMap();
    this.#current = new WeakMap();
    this.#resumed = new WeakSet();
    this.#period = period;
  }

  /**
   * A client that ends its suppression has new work, so its declines are forgotten. That happens once in a period, because clients that
   * keep suppressing and reviving would otherwise starve the others.
   */
  resumed(client: Client): void {
    this.#resumedAfter.set(client, this.#lastTurn);
    if (this.#resumed.has(client)) return;
    this.#resumed.add(client);
    this.#current.delete(client);
    this.#previous.delete(client);
  }

  revived(client: Client): void {
    this.#revivedAfter.set(client, this.#lastTurn);
  }

  /** Whether the client has declined these resources since its suppression ended, and has revived since. A launch's remainder does not count. */
  declineOf(client: Client, agent: AgentLedger, resources: Resources): "none" | "revived" | "current" {
    const { turn, hasDeclined } = this.last(client, agent, resources);
    const { launchTurn } = this.#of(client, agent);
    const isRemainder = launchTurn > 0 && turn === launchTurn + 1;
    if (!hasDeclined || isRemainder || turn <= (this.#resumedAfter.get(client) ?? 0)) return "none";
    return turn <= (this.#revivedAfter.get(client) ?? 0) ? "revived" : "current";
  }

  launched(client: Client, agent: AgentLedger): void {
    this.#set(client, agent, { launchTurn: ++this.#lastTurn, declines: [] });
  }

  declined(client: Client, agent: AgentLedger, resources: Resources, now: number): void {
    this.expire(now);
    const { launchTurn, declines } = this.#of(client, agent);
    const others = declines.filter((earlier) => this.#isRecent(earlier) && !resources.contains(earlier.resources)).slice(1 - MAX_DECLINES);
    this.#set(client, agent, { launchTurn, declines: others.concat({ resources, turn: ++this.#lastTurn, period: this.#period }) });
  }

  /** The client's last turn with these resources. A decline of less does not count. */
  last(client: Client, agent: AgentLedger, resources: Resources): LastTurn {
    const { launchTurn, declines } = this.#of(client, agent);
    const decline = declines.findLast((each) => this.#isRecent(each) && each.resources.contains(resources));
    return { turn: decline?.turn ?? launchTurn, hasDeclined: decline !== undefined, comparisons: declines.length };
  }

  #isRecent({ period }: Decline): boolean {
    return period >= this.#period - 1;
  }

  #of(client: Client, agent: AgentLedger): Answers {
    return this.#current.get(client)?.get(agent) ?? this.#previous.get(client)?.get(agent) ?? NO_ANSWERS;
  }

  #set(client: Client, agent: AgentLedger, answers: Answers): void {
    const byAgent = this.#current.get(client) ?? new WeakMap<AgentLedger, Answers>();
    this.#current.set(client, byAgent.set(agent, answers));
  }
}
