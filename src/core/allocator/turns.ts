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
 */
import type { Resources } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import type { Client } from "./share-tree.ts";

/** Several parts of an agent can be on offer at the same time. Forgetting a decline only restores the plain order of shares. */
const MAX_DECLINES = 8;

interface Decline {
  readonly resources: Resources;
  readonly turn: number;
}

/** The answers of one client to the offers of one agent. Turns are numbered from 1. */
interface Answers {
  readonly launchTurn: number;
  /** Those since the launch, oldest first. */
  readonly declines: readonly Decline[];
}

const NO_ANSWERS: Answers = { launchTurn: 0, declines: [] };

export class Turns {
  /** The maps are weak, so that removing a client or an agent takes no pass over the others. */
  readonly #answers: WeakMap<Client, WeakMap<AgentLedger, Answers>> = new WeakMap();
  #lastTurn: number = 0;

  launched(client: Client, agent: AgentLedger): void {
    this.#set(client, agent, { launchTurn: ++this.#lastTurn, declines: [] });
  }

  declined(client: Client, agent: AgentLedger, resources: Resources): void {
    const { launchTurn, declines } = this.#of(client, agent);
    const others = declines.filter((earlier) => !resources.contains(earlier.resources)).slice(1 - MAX_DECLINES);
    this.#set(client, agent, { launchTurn, declines: others.concat({ resources, turn: ++this.#lastTurn }) });
  }

  /** The client's last turn with these resources, or 0 if it has had none. A decline of less does not count. */
  last(client: Client, agent: AgentLedger, resources: Resources): { readonly turn: number; readonly hasDeclined: boolean } {
    const { launchTurn, declines } = this.#of(client, agent);
    const decline = declines.findLast((each) => each.resources.contains(resources));
    return { turn: decline?.turn ?? launchTurn, hasDeclined: decline !== undefined };
  }

  #of(client: Client, agent: AgentLedger): Answers {
    return this.#answers.get(client)?.get(agent) ?? NO_ANSWERS;
  }

  #set(client: Client, agent: AgentLedger, answers: Answers): void {
    const byAgent = this.#answers.get(client) ?? new WeakMap<AgentLedger, Answers>();
    this.#answers.set(client, byAgent.set(agent, answers));
  }
}
