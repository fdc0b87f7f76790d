/** A summary of an agent's free resources during one visit. It lets the allocator skip the roles that could get none of them. */
import type { Minimum } from "../model/offers/offer-filters.ts";
import { UNRESERVED, isRevocable } from "../model/resources/resource-traits.ts";
import { isWithin } from "../model/offers/roles.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import { suffices } from "./offer-requirements.ts";
import type { Client } from "./share-tree.ts";

const NO_ROLES: readonly string[] = [];

export class AgentVisit {
  readonly agent: AgentLedger;
  /** The agent has not changed, so only clients that newly want offers are considered. */
  readonly onlyFresh: boolean;
  /** The first stage of a visit serves only roles with an unmet guarantee. */
  onlyOwed: boolean = false;
  /** If it is set, this stage of the visit serves only the clients that it accepts. */
  admits: ((client: Client) => boolean) | undefined = undefined;
  /** In the first attempt of a visit, clients that have declined the resources before let others go first (turns.ts). */
  isFirstAttempt: boolean = true;
  /** The turn of the decline of the first client that was passed over. */
  passedOverTurn: number | undefined = undefined;
  /** A client that has not declined has had its turn since then. No later client may overtake it, so the first attempt ends. */
  isBlocked: boolean = false;
  /** The hold will be met as soon as the outstanding offers are declined, so it is not lifted for the clients that were passed over. */
  keepsHold: boolean = false;
  isWithheld: boolean = false;
  /** Whether the unreserved resources are worth an offer by themselves. */
  hasUnreserved: boolean = false;
  /** Whether revocable resources are free, and any client accepts them. */
  hasRevocable: boolean = false;
  #reservedRoles: readonly string[] = NO_ROLES;
  readonly #minimum: Minimum;
  readonly #isRevocableWanted: boolean;

  /** @param minimum the smallest offer that any client accepts. */
  constructor(agent: AgentLedger, onlyFresh: boolean, minimum: Minimum, isRevocableWanted: boolean) {
    this.agent = agent;
    this.onlyFresh = onlyFresh;
    this.#minimum = minimum;
    this.#isRevocableWanted = isRevocableWanted;
    this.update();
  }

  get isOver(): boolean {
    return !this.hasUnreserved && !this.hasRevocable && this.#reservedRoles.length === 0;
  }

  /** Whether the role, or a role below it, may use one of the reservations. */
  hasReservationFor(role: string): boolean {
    for (const reserved of this.#reservedRoles) if (reserved === role || isWithin(role, reserved) || isWithin(reserved, role)) return true;
    return false;
  }

  /** Call it after an offer. */
  update(): void {
    const { offerable: free, shared, overCommitted } = this.agent;
    const ordinary = free.hasTraits ? free.filter((entry) => !isRevocable(entry)) : free;
    this.hasUnreserved = suffices(ordinary.unreserved(), this.#minimum);
    this.hasRevocable = this.#isRevocableWanted && ordinary !== free;
    this.#reservedRoles = NO_ROLES;
    if (overCommitted || (!free.hasReservations && shared.isEmpty)) return;
    const roles: string[] = [];
    for (const { role } of ordinary.add(shared).entries) if (role !== UNRESERVED && !roles.includes(role)) roles.push(role);
    this.#reservedRoles = roles;
  }
}
