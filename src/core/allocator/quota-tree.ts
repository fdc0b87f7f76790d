/**
 * Applies quota to offers. What tasks and reservations consume comes from the registry, so it includes agents that have not
 * confirmed with this leader yet (16.4). Only outstanding offers and free resources are counted here.
 */
import { type Quotas, namesIn, quotaParentOf } from "../model/offers/quota.ts";
import { type ResourceEntry, type ScalarEntry, UNRESERVED, withValue } from "../model/resources/resource-entries.ts";
import { Resources } from "../model/resources/resources.ts";
import { THOUSANDTHS } from "../model/resources/scalars.ts";
import { RoleConsumption } from "../model/offers/role-consumption.ts";
import { ancestorsOf, topLevelOf } from "../model/offers/roles.ts";
import { QuotaAccount, type UnmetCount } from "./quota-account.ts";
import type { QuotaUsage } from "./reservation-quota.ts";
import type { Violation } from "./settings.ts";

/** The accounts that apply to a role: for each name, its own or that of its nearest ancestor. */
type Accounts = ReadonlyMap<string, QuotaAccount>;

/** The quota that applies to a role. It is valid while `quotas` are the current ones. */
export interface QuotaScope {
  readonly quotas: Quotas;
  readonly accounts: Accounts;
  /** The accounts of `ESSENTIAL`. */
  readonly essential: readonly QuotaAccount[];
  readonly family: UnmetCount;
  /** Whether a descendant has a quota of its own. */
  readonly hasQuotaBelow: boolean;
}

/** An account that reduced an offer, and the reservation of the resource that it reduced. */
export interface Shortage {
  readonly account: QuotaAccount;
  readonly reservedTo: string;
}

/** A role takes free resources (1), or frees them (-1). */
export type QuotaChange = readonly [role: string, resources: Resources, sign: 1 | -1];

export interface Chopped {
  readonly resources: Resources;
  readonly shortages: readonly Shortage[];
}

/** A role that may have no more of one of these cannot launch a task, so it is not offered other resources either. */
const ESSENTIAL = ["cpus", "mem"];

export class QuotaTree {
  #quotas: Quotas = new Map();
  #stored: RoleConsumption = new RoleConsumption();
  #storedVersion: number = -1;
  readonly #offered = new RoleConsumption();
  /** The free unreserved resources of the active agents. */
  readonly #free = new Map<string, number>();
  readonly #offeredUnreserved = new Map<string, number>();
  #roots: Accounts = new Map();
  #accounts: QuotaAccount[] = [];
  #byRole = new Map<string, Accounts>();
  #families = new Map<string, UnmetCount>();
  #ancestors = new Set<string>();

  get quotas(): Quotas {
    return this.#quotas;
  }

  get hasUnmetGuarantee(): boolean {
    for (const root of this.#roots.values()) if (root.unmetBelow > 0) return true;
    return false;
  }

  /** @param stored what tasks and reservations consume. The caller keeps it up to date. */
  set(quotas: Quotas, stored: RoleConsumption): void {
    this.#quotas = quotas;
    this.#stored = stored;
    this.#storedVersion = -1;
    this.#roots = new Map(
      [...namesIn(quotas)].map((name) => [name, new QuotaAccount("", name, { guarantee: 0, limit: 0 }, undefined, { unmet: 0 })]),
    );
    for (const [name, root] of this.#roots) root.setConsumed(-(this.#free.get(name) ?? 0));
    this.#accounts = [];
    this.#byRole = new Map([["", this.#roots]]);
    this.#families = new Map();
    this.#ancestors = new Set([...quotas.keys()].flatMap(ancestorsOf));
    for (const [role, { guarantees, limits }] of [...quotas].sort(([a], [b]) => a.length - b.length)) {
      const accounts = new Map(this.#byRole.get(quotaParentOf(quotas, role)));
      const family = this.#families.get(topLevelOf(role)) ?? { unmet: 0 };
      for (const name of new Set([...guarantees.keys(), ...limits.keys()])) {
        const account = new QuotaAccount(
          role,
          name,
          { guarantee: guarantees.get(name) ?? 0, limit: limits.get(name) ?? Infinity },
          accounts.get(name),
          family,
        );
        accounts.set(name, account);
        this.#accounts.push(account);
      }
      this.#byRole.set(role, accounts);
      this.#families.set(topLevelOf(role), family);
    }
  }

  /** Reads the stored consumption again if it has changed. Call it before deciding anything. */
  refresh(): void {
    if (this.#storedVersion === this.#stored.version) return;
    this.#storedVersion = this.#stored.version;
    for (const account of this.#accounts) account.setConsumed(this.#consumedIn(account));
  }

  scopeOf(role: string): QuotaScope {
    const accounts = this.#accountsOf(role);
    const essential = ESSENTIAL.flatMap((name) => accounts.get(name) ?? []);
    return {
      quotas: this.#quotas,
      accounts,
      essential,
      family: this.#families.get(topLevelOf(role)) ?? { unmet: 0 },
      hasQuotaBelow: this.#ancestors.has(role),
    };
  }

  countOffered(role: string, resources: Resources, sign: 1 | -1): void {
    this.#offered.countHeld(role, resources, sign);
    for (const entry of resources.entries)
      if (isCounted(entry) && entry.role === UNRESERVED) add(this.#offeredUnreserved, entry.name, sign * entry.value);
    if (this.#quotas.size > 0) charge(this.#accountsOf(role), resources.entries, sign, false);
  }

  countFree({ entries }: Resources, sign: 1 | -1): void {
    for (const entry of entries) {
      if (!isCounted(entry) || entry.role !== UNRESERVED) continue;
      const free = add(this.#free, entry.name, sign * entry.value);
      this.#roots.get(entry.name)?.setConsumed(-free);
    }
  }

  /** Without `countsOffers`, the usage is as if all outstanding offers were rescinded. */
  usage(countsOffers: boolean): QuotaUsage {
    return {
      quotas: this.#quotas,
      consumed: (role, name) => (countsOffers ? this.#consumedIn({ role, name }) : (this.#stored.of(role).get(name) ?? 0)),
      unused: (name) => (this.#free.get(name) ?? 0) + (countsOffers ? 0 : (this.#offeredUnreserved.get(name) ?? 0)),
    };
  }

  /** Whether an outstanding offer could not be made again now. */
  isExceededBy(role: string, offered: Resources): boolean {
    const accounts = this.#accountsOf(role);
    charge(accounts, offered.entries, -1, true);
    const { shortages } = chopEach(accounts, offered);
    charge(accounts, offered.entries, 1, true);
    return shortages.length > 0;
  }

  /** Whether the role could be offered all of `wanted` after these changes. */
  wouldAllow(role: string, wanted: Resources, changes: readonly QuotaChange[]): boolean {
    return this.chopAfter(role, wanted, changes).shortages.length === 0;
  }

  /** The part of `wanted` that the role could be offered after these changes. */
  chopAfter(role: string, wanted: Resources, changes: readonly QuotaChange[]): Chopped {
    for (const [each, { entries }, sign] of changes) charge(this.#accountsOf(each), entries, sign, true);
    const chopped = chop(this.scopeOf(role), wanted);
    for (const [each, { entries }, sign] of changes) charge(this.#accountsOf(each), entries, sign === 1 ? -1 : 1, true);
    return chopped;
  }

  /** Compares the counters with the offers, by role, and the free resources that the caller has found. */
  violations(offers: Iterable<readonly [string, Resources]>, free: Iterable<Resources>): Violation[] {
    const again = new QuotaTree();
    for (const [role, resources] of offers) again.countOffered(role, resources, 1);
    for (const resources of free) again.countFree(resources, 1);
    again.set(this.#quotas, this.#stored);
    const [found, expected] = [this.#describe(), again.#describe()];
    return found === expected ? [] : [{ invariant: "16.2 quota counts the offers and the free resources", detail: `${found}, not ${expected}` }];
  }

  #describe(): string {
    this.refresh();
    const offered = [...this.#offered.roles].flatMap((role) => [...this.#offered.of(role)].map((amount) => [role, ...amount]));
    const accounts = [...this.#roots.values(), ...this.#accounts].map(({ role, name, consumed, unmetBelow }) => [role, name, consumed, unmetBelow]);
    const unreserved = [...this.#offeredUnreserved].map((amount) => ["offered", ...amount]);
    return [...this.#free, ...unreserved, ...offered, ...accounts]
      .map((fields) => fields.join(":"))
      .sort()
      .join(" ");
  }

  #accountsOf(role: string): Accounts {
    return this.#byRole.get(role) ?? this.#byRole.get(quotaParentOf(this.#quotas, role)) ?? this.#roots;
  }

  #consumedIn({ role, name }: Pick<QuotaAccount, "role" | "name">): number {
    return (this.#stored.of(role).get(name) ?? 0) + (this.#offered.of(role).get(name) ?? 0);
  }
}

/** The account that keeps every unreserved resource from this scope, if there is one. */
export function exhaustedAccount({ essential }: QuotaScope): QuotaAccount | undefined {
  for (const account of essential) if (account.allowance(UNRESERVED) <= 0) return account;
  return undefined;
}

/** Whether the resources would bring a guarantee of this scope closer to being met. */
export function isOwedAny({ accounts }: QuotaScope, { entries }: Resources): boolean {
  return entries.some((entry) => isCounted(entry) && entry.role === UNRESERVED && accounts.get(entry.name)?.isOwed === true);
}

/** Reduces the resources to what quota allows in this scope. */
export function chop(scope: QuotaScope, resources: Resources): Chopped {
  const hasOwn = resources.hasReservations || (resources.hasTraits && resources.entries.some(({ traits }) => traits?.revocable === true));
  const exhausted = hasOwn ? undefined : exhaustedAccount(scope);
  return exhausted === undefined
    ? chopEach(scope.accounts, resources)
    : { resources: Resources.none, shortages: [{ account: exhausted, reservedTo: UNRESERVED }] };
}

/** Each entry is charged while the next ones are examined, because several entries can have one name. */
function chopEach(accounts: Accounts, resources: Resources): Chopped {
  const { entries, hasReservations } = resources;
  const kept: ResourceEntry[] = [];
  const shortages: Shortage[] = [];
  // An ancestor's reservation comes first, which leaves unreserved resources to other roles.
  for (const entry of hasReservations ? entries.toSorted((a, b) => Number(a.role === UNRESERVED) - Number(b.role === UNRESERVED)) : entries) {
    const account = accounts.get(entry.name);
    if (account === undefined || !isCounted(entry)) {
      kept.push(entry);
      continue;
    }
    const allowance = account.allowance(entry.role);
    const part = allowance >= entry.value ? entry : withValue(entry, largestPart(entry, allowance));
    if (part !== entry) shortages.push({ account, reservedTo: entry.role });
    account.charge(entry.role, part.value, true);
    kept.push(part);
  }
  charge(accounts, kept, -1, true);
  return { resources: shortages.length === 0 ? resources : Resources.of(kept), shortages };
}

function largestPart({ name, traits }: ScalarEntry, allowance: number): number {
  if (traits?.indivisible === true) return 0;
  return name === "gpus" ? allowance - (allowance % THOUSANDTHS) : allowance;
}

function charge(accounts: Accounts, entries: readonly ResourceEntry[], sign: 1 | -1, includesRoot: boolean): void {
  for (const entry of entries) if (isCounted(entry)) accounts.get(entry.name)?.charge(entry.role, sign * entry.value, includesRoot);
}

/** Returns the new amount. */
function add(amounts: Map<string, number>, name: string, amount: number): number {
  const sum = (amounts.get(name) ?? 0) + amount;
  if (sum === 0) amounts.delete(name);
  else amounts.set(name, sum);
  return sum;
}

function isCounted(entry: ResourceEntry): entry is ScalarEntry {
  return entry.kind === "scalar" && entry.traits?.revocable !== true && entry.traits?.shared !== true;
}
