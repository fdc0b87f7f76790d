/**
 * One agent's books: total = free + offered + used (I16), where every charge is held by a framework in a role. An agent
 * that comes back smaller than what runs on it is over-committed: nothing of it is free until enough has ended (I14).
 */
import { assert } from "../../util/base/assert.ts";
import { type AgentFacts, factsOf } from "../model/offer-constraints.ts";
import { ResourceUse } from "../model/resources/resource-use.ts";
import { Resources } from "../model/resources/resources.ts";
import type { Client } from "./share-tree.ts";

/** What one client holds here. */
export class HoldingOf extends ResourceUse {
  offered: Resources = Resources.none;

  override get isEmpty(): boolean {
    return super.isEmpty && this.offered.isEmpty;
  }
}

export class AgentLedger {
  readonly id: string;
  total: Resources;
  active: boolean;
  /** What remains of the total; "short": more is held than there is; undefined: to be counted once it is asked for. */
  #rest: Resources | "short" | undefined;
  hasGpus: boolean;
  readonly facts: AgentFacts;
  readonly holdings = new Map<Client, HoldingOf>();
  /** Who refuses some of it for a while (filters.ts). */
  readonly refusedBy = new Set<Client>();

  constructor(id: string, total: Resources, active: boolean, facts: AgentFacts = factsOf(undefined)) {
    this.id = id;
    this.facts = facts;
    this.total = total;
    this.#rest = total;
    this.active = active;
    this.hasGpus = total.scalar("gpus") > 0;
  }

  /** Neither used nor offered; nothing while over-committed. */
  get free(): Resources {
    const rest = this.#counted();
    return rest === "short" ? Resources.none : rest;
  }

  get overCommitted(): boolean {
    return this.#counted() === "short";
  }

  setTotal(total: Resources): void {
    this.total = total;
    this.hasGpus = total.scalar("gpus") > 0;
    this.#rest = undefined;
  }

  offer(client: Client, resources: Resources): void {
    const free = this.free.subtract(resources);
    assert(free !== undefined, () => `agent ${this.id}: offered more than is free`);
    this.#rest = free;
    const holding = this.#holdingOf(client);
    holding.offered = holding.offered.add(resources);
  }

  /** Takes back what was offered. */
  unoffer(client: Client, resources: Resources): void {
    const holding = this.holdings.get(client);
    const offered = holding?.offered.subtract(resources);
    assert(holding && offered, () => `agent ${this.id}: took back more than was offered to ${client.name}`);
    holding.offered = offered;
    this.#gainFree(client, holding, resources);
  }

  /** Offered becomes used. */
  convert(client: Client, resources: Resources): void {
    const holding = this.holdings.get(client);
    const offered = holding?.offered.subtract(resources);
    assert(holding && offered, () => `agent ${this.id}: used more than was offered to ${client.name}`);
    holding.offered = offered;
    holding.use(resources);
  }

  /** Used without an offer: found at start, or reported by the agent. May over-commit. */
  charge(client: Client, resources: Resources): void {
    this.#holdingOf(client).use(resources);
    if (this.#rest !== "short") this.#rest = this.#rest?.subtract(resources);
  }

  release(client: Client, resources: Resources): void {
    const holding = this.holdings.get(client);
    const wasUsed = holding?.release(resources);
    assert(holding && wasUsed, () => `agent ${this.id}: released more than ${client.name} uses`);
    this.#gainFree(client, holding, resources);
  }

  /** What remains of the total when each holding is taken out in turn; undefined when they do not all fit. */
  remainder(): Resources | undefined {
    let rest: Resources | undefined = this.total;
    for (const { used, offered, clashing } of this.holdings.values()) {
      if (!clashing.isEmpty) return undefined;
      rest = rest?.subtract(used)?.subtract(offered);
    }
    return rest;
  }

  #gainFree(client: Client, holding: HoldingOf, resources: Resources): void {
    if (holding.isEmpty) {
      this.holdings.delete(client);
      client.agents.delete(this);
    }
    this.#rest = this.#rest === "short" ? undefined : this.#rest?.add(resources);
  }

  #counted(): Resources | "short" {
    return (this.#rest ??= this.remainder() ?? "short");
  }

  #holdingOf(client: Client): HoldingOf {
    let holding = this.holdings.get(client);
    if (holding === undefined) {
      this.holdings.set(client, (holding = new HoldingOf()));
      client.agents.add(this);
    }
    return holding;
  }
}
