/**
 * One agent's books: total = free + offered + used (I16), where every charge is held by a framework in a role. An agent
 * that comes back smaller than what runs on it is over-committed: nothing of it is free until enough has ended (I14).
 * Shared volumes are outside that equation: they can be offered whether or not they are offered or used already.
 */
import { assert } from "../../util/base/assert.ts";
import { type AgentFacts, factsOf } from "../model/offers/offer-constraints.ts";
import { ResourceUse } from "../model/resources/resource-use.ts";
import { type Conversion, Resources } from "../model/resources/resources.ts";
import type { Client } from "./share-tree.ts";
import type { AllocatorHold } from "./settings.ts";

/** What one client holds here. */
export class HoldingOf extends ResourceUse {
  offered: Resources = Resources.none;
  /** The shared volumes that its tasks use. `used` and `offered` have none. */
  readonly sharedUse = new ResourceUse();
  /** The shared volumes in its latest offer, while that is outstanding. They are not offered again on their own. */
  sharedOffered: Resources = Resources.none;

  override get isEmpty(): boolean {
    return super.isEmpty && this.offered.isEmpty && this.sharedUse.isEmpty && this.sharedOffered.isEmpty;
  }
}

export class AgentLedger {
  readonly id: string;
  total: Resources;
  /** The shared volumes of `total`. */
  shared: Resources;
  active: boolean;
  /** What remains of the total; "short": more is held than there is; undefined: to be counted once it is asked for. */
  #rest: Resources | "short" | undefined;
  hasGpus: boolean;
  /** The roots of the disks that are not offered (5.9). */
  failedDisks: readonly string[] = [];
  /** This agent's part of the free resources that quota has counted. */
  countedFree: Resources = Resources.none;
  hold: AllocatorHold | undefined = undefined;
  /** The part of `free` that belongs to the hold. Quota counts it as if it were offered to the claimant. */
  heldBack: Resources = Resources.none;
  readonly facts: AgentFacts;
  readonly holdings = new Map<Client, HoldingOf>();
  /** Who refuses some of it for a while (filters.ts). */
  readonly refusedBy = new Set<Client>();

  constructor(id: string, total: Resources, active: boolean, facts: AgentFacts = factsOf(undefined)) {
    this.id = id;
    this.facts = facts;
    this.total = total;
    this.shared = total.shared();
    this.#rest = total.exclusive();
    this.active = active;
    this.hasGpus = total.scalar("gpus") > 0;
  }

  /** Neither used nor offered, without shared volumes; nothing while over-committed. */
  get free(): Resources {
    const rest = this.#counted();
    return rest === "short" ? Resources.none : rest;
  }

  /** The free resources that are not held back. */
  get offerable(): Resources {
    return this.hold === undefined ? this.free : this.free.subtract(this.heldBack)!;
  }

  /** Free, held back or offered. */
  get unused(): Resources {
    return this.holdings.values().reduce((sum, { offered }) => sum.add(offered), this.free);
  }

  get overCommitted(): boolean {
    return this.#counted() === "short";
  }

  setTotal(total: Resources): void {
    this.total = total;
    this.shared = total.shared();
    this.hasGpus = total.scalar("gpus") > 0;
    this.#rest = undefined;
  }

  /** Whether a task or an executor uses one of these volumes. */
  usesAny(volumes: Resources): boolean {
    for (const { used, sharedUse } of this.holdings.values()) if (used.meets(volumes) || sharedUse.used.meets(volumes)) return true;
    return false;
  }

  /** Converts resources that are offered to the client. `total` is the agent's total after the conversion. */
  convertOffered(client: Client, { consumed, converted }: Conversion, total: Resources): void {
    const holding = this.#holdingOf(client);
    const rest = holding.offered.subtract(consumed.exclusive());
    assert(rest !== undefined, () => `agent ${this.id}: converted more than was offered to ${client.name}`);
    holding.offered = rest.add(converted.exclusive());
    holding.sharedOffered = withoutAny(holding.sharedOffered, consumed).add(converted.shared());
    this.setTotal(total);
  }

  offer(client: Client, resources: Resources): void {
    const exclusive = resources.exclusive();
    const free = this.free.subtract(exclusive);
    assert(free !== undefined, () => `agent ${this.id}: offered more than is free`);
    this.#rest = free;
    const holding = this.#holdingOf(client);
    holding.offered = holding.offered.add(exclusive);
    holding.sharedOffered = holding.sharedOffered.add(resources.shared());
  }

  /** Takes back what was offered. A shared volume in it may have been destroyed since. */
  unoffer(client: Client, resources: Resources): void {
    const holding = this.#holdingOf(client);
    const offered = holding.offered.subtract(resources.exclusive());
    assert(offered !== undefined, () => `agent ${this.id}: took back more than was offered to ${client.name}`);
    holding.offered = offered;
    holding.sharedOffered = withoutAny(holding.sharedOffered, resources);
    this.#gainFree(client, holding, resources);
  }

  /** Offered becomes used. A shared volume also stays offered. */
  convert(client: Client, resources: Resources): void {
    const holding = this.#holdingOf(client);
    const offered = holding.offered.subtract(resources.exclusive());
    assert(offered !== undefined, () => `agent ${this.id}: used more than was offered to ${client.name}`);
    holding.offered = offered;
    use(holding, resources);
  }

  /** Used without an offer: found at start, or reported by the agent. May over-commit. */
  charge(client: Client, resources: Resources): void {
    use(this.#holdingOf(client), resources);
    if (this.#rest !== "short") this.#rest = this.#rest?.subtract(resources.exclusive());
  }

  release(client: Client, resources: Resources): void {
    const holding = this.holdings.get(client);
    const wasUsed = holding?.release(resources.exclusive()) === true && (!resources.hasTraits || holding.sharedUse.release(resources.shared()));
    assert(holding && wasUsed, () => `agent ${this.id}: released more than ${client.name} uses`);
    this.#gainFree(client, holding, resources);
  }

  /** What remains of the total when each holding is taken out in turn; undefined when they do not all fit. */
  remainder(): Resources | undefined {
    let rest: Resources | undefined = this.total.exclusive();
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
    // A task names its own container path and mode for a volume. Offers show those of the total, so it is counted again.
    this.#rest = this.#rest === "short" || resources.volumes().length > 0 ? undefined : this.#rest?.add(resources);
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

function use(holding: HoldingOf, resources: Resources): void {
  holding.use(resources.exclusive());
  if (resources.hasTraits) holding.sharedUse.use(resources.shared());
}

function withoutAny(volumes: Resources, others: Resources): Resources {
  return volumes.isEmpty ? volumes : volumes.filter((volume) => !others.meets(Resources.of([volume])));
}
