/**
 * All owners share one ACME account, and so its limits. Each owner has token buckets for its orders and their failures. Renewals have
 * their own, so that new names cannot use them up. The buckets belong to the owner, so no change of routes refills them.
 */
import { nextTokenAt, takeTokens } from "../../../../../util/base/token-bucket.ts";
import type { State } from "../../../machine/state.ts";
import { type AuthorityLimit, type OrderBudgetRecord, type OrderKind, routingKeys } from "./routing-records.ts";
import { RoutingState } from "./routing-state.ts";

/** One bucket allows 110 orders in three hours. Let's Encrypt allows an account 300. */
export const ORDERS = { burst: 50, refillMs: 180_000 } as const;
export const FAILURES = { burst: 10, refillMs: 600_000 } as const;

/** The longest period of Let's Encrypt's limits. A mistaken date must not stop all renewals for good. */
export const MAX_PAUSE_MS = 7 * 86_400_000;
/** Hosts' clocks may differ by this much. A record from further in the future was written with a wrong clock, and delays no order. */
export const MAX_SKEW_MS = 3_600_000;

/** For each owner. A limit that is forgotten costs one more refused order. */
const MAX_DOMAIN_LIMITS = 20;

const FULL = { orders: 0, failures: 0 } as const;

export function budgetOf(state: State, principal: string): OrderBudgetRecord {
  const settingsId = state.of(RoutingState).acme?.id ?? "";
  const record = state.of(RoutingState).orderBudgets.get(principal);
  const isCurrent = record?.settingsId === settingsId && record.lastOrderAt <= state.now + MAX_SKEW_MS;
  return isCurrent ? record : { principal, settingsId, buckets: {}, lastOrderAt: 0, limit: record?.limit, domainLimits: record?.domainLimits };
}

/** Returns the times from which each bucket has a token. */
export function tokensAt({ buckets }: OrderBudgetRecord, kind: OrderKind): { orders: number; failures: number } {
  const { orders, failures } = buckets[kind] ?? FULL;
  return { orders: nextTokenAt(orders, ORDERS.burst, ORDERS.refillMs), failures: nextTokenAt(failures, FAILURES.burst, FAILURES.refillMs) };
}

/** An order counts as failed until `refundFailure`, so that one which ends in a takeover counts too. */
export function chargeOrder(state: State, principal: string, kind: OrderKind): void {
  const { now } = state;
  const budget = budgetOf(state, principal);
  const { orders, failures } = budget.buckets[kind] ?? FULL;
  const charged = { orders: takeTokens(orders, ORDERS.refillMs, now), failures: takeTokens(failures, FAILURES.refillMs, now) };
  store(state, { ...budget, buckets: { ...budget.buckets, [kind]: charged }, lastOrderAt: now });
}

export function refundFailure(state: State, principal: string, kind: OrderKind): void {
  const budget = budgetOf(state, principal);
  const { orders, failures } = budget.buckets[kind] ?? FULL;
  store(state, { ...budget, buckets: { ...budget.buckets, [kind]: { orders, failures: failures - FAILURES.refillMs } } });
}

export function limitOwner(state: State, principal: string, limit: AuthorityLimit): void {
  const budget = budgetOf(state, principal);
  if (limit.domain === undefined) return store(state, { ...budget, limit: combined(state, budget.limit, limit) });
  const inForce = (budget.domainLimits ?? []).filter((each) => isInForce(state, each));
  store(state, { ...budget, domainLimits: [...inForce, limit].slice(-MAX_DOMAIN_LIMITS) });
}

/** Returns the owner's limits that concern this order. Let's Encrypt exempts renewals from the limit of their domain. */
export function limitsOf({ limit, domainLimits = [] }: OrderBudgetRecord, host: string, kind: OrderKind): AuthorityLimit[] {
  const all = limit === undefined ? domainLimits : [limit, ...domainLimits];
  return all.filter(({ domain }) => domain === undefined || (kind !== "renewal" && `.${host}`.endsWith(`.${domain}`)));
}

export function isInForce({ now }: State, { until }: AuthorityLimit): boolean {
  return until > now && until <= now + MAX_PAUSE_MS + MAX_SKEW_MS;
}

/** Returns a limit that includes both. */
export function combined(state: State, old: AuthorityLimit | undefined, added: AuthorityLimit): AuthorityLimit {
  if (old?.directory !== added.directory || !isInForce(state, old)) return added;
  return { ...(old.until > added.until ? old : added), domain: old.domain === added.domain ? added.domain : undefined };
}

function store(state: State, record: OrderBudgetRecord): void {
  state.of(RoutingState).orderBudgets.set(record.principal, record);
  state.put("", routingKeys.orderBudget(record.principal), record);
}
