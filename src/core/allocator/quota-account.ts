/**
 * The quota of one role for one resource name. The accounts of a name form a tree. Its root stands for the cluster: its limit
 * is 0 and its consumption is minus the free unreserved amount, so that headroom is calculated like the room below a limit.
 */
import { UNRESERVED } from "../model/resources/resource-traits.ts";
import { countsAgainst } from "../model/offers/role-consumption.ts";
import type { QuotaCause } from "./settings.ts";

/** Counts the accounts of one top-level role that have an unmet guarantee. */
export interface UnmetCount {
  unmet: number;
}

export class QuotaAccount {
  /** Empty for the root. */
  readonly role: string;
  readonly name: string;
  readonly parent: QuotaAccount | undefined;
  readonly #children: QuotaAccount[] = [];
  readonly #guarantee: number;
  readonly #limit: number;
  readonly #family: UnmetCount;
  /** Includes outstanding offers. */
  #consumed: number = 0;
  /** The amount that is missing from the guarantees of this role and its descendants. */
  #unmet: number = 0;
  /** The sum of the children's `#unmet`. */
  #unmetBelow: number = 0;

  constructor(role: string, name: string, bounds: { guarantee: number; limit: number }, parent: QuotaAccount | undefined, family: UnmetCount) {
    this.role = role;
    this.name = name;
    this.parent = parent;
    this.#guarantee = bounds.guarantee;
    this.#limit = bounds.limit;
    this.#family = family;
    if (parent !== undefined) parent.#children.push(this);
    this.#updateUnmet();
  }

  get consumed(): number {
    return this.#consumed;
  }

  /** For the root, this is the headroom that must stay free. */
  get unmetBelow(): number {
    return this.#unmetBelow;
  }

  /** Sets the consumption of this account alone. */
  setConsumed(amount: number): void {
    if (amount === this.#consumed) return;
    this.#consumed = amount;
    this.#updateUnmet();
  }

  /** Adds to this account and to each ancestor against which a resource with this reservation counts. */
  charge(reservedTo: string, amount: number, includesRoot: boolean): void {
    if (!this.#counts(reservedTo) || (this.parent === undefined && !includesRoot)) return;
    this.setConsumed(this.#consumed + amount);
    this.parent?.charge(reservedTo, amount, includesRoot);
  }

  /** Whether an allocation in this account would bring a guarantee closer to being met. */
  get isOwed(): boolean {
    return this.parent !== undefined && (this.#guarantee - this.#consumed > this.#unmetBelow || this.parent.isOwed);
  }

  /**
   * How much more may be allocated here without exceeding a limit, and without taking what other roles are guaranteed (16.3).
   *
   * @param credit the part of `#unmetBelow` that this allocation reduces, because it is made in that child.
   */
  allowance(reservedTo: string, credit: number = 0): number {
    if (!this.#counts(reservedTo)) return Infinity;
    const own = this.#ownAllowance(credit);
    return this.parent === undefined ? own : Math.min(own, this.parent.allowance(reservedTo, this.#creditAbove(credit)));
  }

  /** The limit or the guarantee that decides `allowance`. `from` is the child in which the allocation is made. */
  cause(reservedTo: string, credit: number = 0, from?: QuotaAccount): QuotaCause {
    const own = this.#ownAllowance(credit);
    const above = this.#creditAbove(credit);
    if (this.parent !== undefined && this.parent.allowance(reservedTo, above) < own) return this.parent.cause(reservedTo, above, this);
    const isAtLimit = this.parent !== undefined && own === Math.max(0, this.#limit - this.#consumed);
    const owed = isAtLimit ? undefined : (this.#firstOwed(from) ?? this.#firstOwed(undefined));
    return owed === undefined
      ? { reason: "quotaLimit", role: this.role, name: this.name }
      : { reason: "quotaHeadroom", role: owed.role, name: this.name };
  }

  #counts(reservedTo: string): boolean {
    return reservedTo === UNRESERVED || countsAgainst(this.role, reservedTo);
  }

  #ownAllowance(credit: number): number {
    const room = this.#limit - this.#consumed;
    const heldBack = this.#unmetBelow - credit;
    // The cluster has no limit of its own: an offer cannot exceed what is free anyway.
    if (this.parent === undefined) return heldBack === 0 ? Infinity : Math.max(credit, room - heldBack);
    return Math.max(0, Math.min(room, Math.max(credit, room - heldBack)));
  }

  /** By how much `#unmet` can fall through an allocation that has this credit. */
  #creditAbove(credit: number): number {
    return this.#unmet - (this.#unmetBelow - credit);
  }

  #firstOwed(except: QuotaAccount | undefined): QuotaAccount | undefined {
    const child = this.#children.find((each) => each !== except && each.#unmet > 0);
    return child === undefined ? undefined : (child.#firstOwed(undefined) ?? child);
  }

  #updateUnmet(): void {
    if (this.parent === undefined) return;
    const unmet = Math.max(this.#guarantee - this.#consumed, this.#unmetBelow);
    if (unmet === this.#unmet) return;
    this.#family.unmet += Math.sign(unmet) - Math.sign(this.#unmet);
    this.parent.#unmetBelow += unmet - this.#unmet;
    this.#unmet = unmet;
    this.parent.#updateUnmet();
  }
}
