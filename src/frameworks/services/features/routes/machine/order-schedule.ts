/** Decides when a host's certificate is ordered, and which order begins next. */
import type { State } from "../../../machine/state.ts";
import { liveIngresses } from "./ingresses.ts";
import { budgetOf, isInForce, limitsOf, MAX_SKEW_MS, tokensAt } from "./order-budgets.ts";
import type { AuthorityLimit, OrderKind } from "./routing-records.ts";
import { RoutingState } from "./routing-state.ts";

export interface NextAttempt {
  readonly at: number;
  /** Set if a limit or the owner's budget delays it. */
  readonly obstacle?: string | undefined;
}

/** Each order has a thread. Beyond the first number, only owners without an order begin one, so slow validations hold up no other owner. */
const SHARED_ORDERS = 4;
const MAX_ORDERS = 12;
const MAX_ORDERS_PER_OWNER = 2;

/** Considers only the host's certificate and its backoff. */
export function orderDueAt(state: State, host: string): number {
  const { now } = state;
  const { acme, certificates, names } = state.of(RoutingState);
  if (acme === undefined) return Infinity;
  const { issued, attempt, lastOrder, isRequested } = certificates.get(host) ?? {};
  // Only a clock that was far ahead puts a renewal well after both the expiry and the present.
  const isTooLate = issued !== undefined && issued.renewAt > Math.max(issued.expiresAt, now) + 2 * MAX_SKEW_MS;
  const renewAt = issued?.directory === acme.directory && isRequested !== true && !isTooLate ? issued.renewAt : 0;
  const hasNewOwner = lastOrder !== undefined && lastOrder.principal !== names.get(host)?.principal;
  const isFromFuture = lastOrder !== undefined && lastOrder.startedAt > now + MAX_SKEW_MS;
  return Math.max(renewAt, attempt?.settingsId === acme.id && !hasNewOwner && !isFromFuture ? attempt.retryAt : 0);
}

/** A renewal replaces a working certificate that is due. */
export function kindOf(state: State, host: string): OrderKind {
  const { issued } = state.of(RoutingState).certificates.get(host) ?? {};
  return issued !== undefined && issued.expiresAt > state.now && issued.renewAt <= state.now ? "renewal" : "other";
}

/** The host must have a route with `tls: auto`. */
export function nextAttempt(state: State, host: string): NextAttempt {
  const { acme, names, certificates } = state.of(RoutingState);
  const kind = kindOf(state, host);
  const budget = budgetOf(state, names.get(host)!.principal);
  const { orders, failures } = tokensAt(budget, kind);
  function pause(limit: AuthorityLimit | undefined, obstacle: string, isQuoted: boolean): NextAttempt {
    if (limit === undefined || limit.directory !== acme?.directory || !isInForce(state, limit)) return { at: 0 };
    return { at: limit.until, obstacle: isQuoted ? `${obstacle} (${limit.reason})` : obstacle };
  }
  const candidates = [
    // Its reason may name another owner's host.
    pause(acme?.limit, "the authority has asked for a pause of all orders", false),
    ...limitsOf(budget, host, kind).map((limit) => pause(limit, `the authority limits the orders of ${limit.domain ?? "this owner"}`, true)),
    pause(certificates.get(host)?.limit, "the authority has asked for a pause", false),
    { at: failures, obstacle: "too many of this owner's orders have failed" },
    { at: orders, obstacle: "this owner has used up its budget of orders" },
    { at: orderDueAt(state, host) },
  ];
  return candidates.reduce((latest, each) => (each.at > latest.at ? each : latest), { at: state.now });
}

/** Returns the host whose order begins now, if any. Renewals come first. Then the owners take turns, each with its least tried name. */
export function nextOrder(state: State, inProgress: ReadonlySet<string>): string | undefined {
  const { acmeHosts, names, certificates } = state.of(RoutingState);
  if (inProgress.size >= MAX_ORDERS || !liveIngresses(state).some(({ httpPort }) => httpPort !== undefined)) return undefined;
  const byOwner = Map.groupBy(inProgress, (host) => certificates.get(host)?.lastOrder?.principal ?? names.get(host)?.principal);
  const maxPerOwner = inProgress.size < SHARED_ORDERS ? MAX_ORDERS_PER_OWNER : 1;
  let next: { host: string; rank: readonly number[] } | undefined;
  for (const host of acmeHosts) {
    const dueAt = orderDueAt(state, host);
    if (dueAt > state.now || inProgress.has(host)) continue;
    const { principal } = names.get(host)!;
    if ((byOwner.get(principal)?.length ?? 0) >= maxPerOwner) continue;
    const attempts = certificates.get(host)?.attempt?.count ?? 0;
    const rank = [kindOf(state, host) === "renewal" ? 0 : 1, budgetOf(state, principal).lastOrderAt, attempts, dueAt];
    if ((next === undefined || precedes(rank, next.rank)) && nextAttempt(state, host).at <= state.now) next = { host, rank };
  }
  return next?.host;
}

function precedes(a: readonly number[], b: readonly number[]): boolean {
  const index = a.findIndex((value, at) => value !== b[at]);
  return index >= 0 && a[index]! < b[index]!;
}
