/**
 * Bounds the victims of a role by its quota limits (20.6). A limit alone bounds only what a claim asks for. A port or a tiny amount
 * can end a large task, and a claim that launches nothing can be repeated.
 */
import type { AgentForecast } from "../../allocator/forecast.ts";
import type { Need } from "../../model/offers/claims.ts";
import type { Resources } from "../../model/resources/resources.ts";
import { ancestorsOf, isWithin } from "../../model/offers/roles.ts";
import type { Claim } from "../state/claims.ts";
import type { Account, Debit } from "../state/preemption-charges.ts";
import type { MasterState } from "../state/state.ts";
import type { Occupant } from "./occupants.ts";
import { type Plan, planFor, shortfall, Trial } from "./victims.ts";

interface Limit extends Account {
  readonly limit: number;
}

export interface PricedPlan extends Plan {
  readonly debits: readonly Debit[];
}

/** Returns undefined if preemption cannot make room, or if the claim's role must wait for its budget. */
export function planWithinBudget(
  state: MasterState,
  now: number,
  { role, need }: Claim,
  agent: AgentForecast,
  occupants: readonly Occupant[],
  count: number,
): PricedPlan | undefined {
  const plan = planFor(agent, occupants, need, count);
  if (plan === undefined) return undefined;
  const { victims, leaving } = plan;
  const limits = victims.length === 0 ? [] : limitsOf(state, role);
  if (limits.length === 0) return { ...plan, debits: [] };

  const limited = limitedPartOf(need, limits);
  const missing = new Set(shortfall(new Trial(agent, leaving).usable, limited, count).map(([name]) => name));
  const justified = missing.size === 0 ? 0 : victims.length === 1 ? 1 : (planFor(agent, occupants, limited, count)?.victims.length ?? 0);
  // A role that lacks cpus cannot help it if their holders also have much memory.
  const charged = victims.length <= justified ? limits.filter(({ name }) => missing.has(name)) : limits;
  const debits: Debit[] = [];
  for (const account of charged) {
    const amounts = victims.map((victim) => foreignAmount(victim, account));
    const amount = amounts.reduce((sum, each) => sum + each, 0);
    if (amount === 0) continue;
    // One victim may be of any size, and may come on top of the justified ones. So the smallest role can still get a fixed port.
    const further = victims.length <= justified + 1 ? 0 : amount - Math.max(...amounts);
    const spent = state.claims.charges.totalOf(account, now) + further;
    if (spent > 0 && spent >= account.limit) return undefined;
    debits.push({ role: account.role, name: account.name, amount });
  }
  return { ...plan, debits };
}

function limitsOf({ tables }: MasterState, claimant: string): Limit[] {
  return [...ancestorsOf(claimant), claimant].flatMap((role) =>
    Array.from(tables.quota.byRole.get(role)?.limits ?? [], ([name, limit]) => ({ role, name, limit })),
  );
}

function limitedPartOf({ exact, general }: Need, limits: readonly Limit[]): Need {
  const limitedPart = (resources: Resources): Resources =>
    resources.filter(({ kind, name, traits }) => kind === "scalar" && traits?.revocable !== true && limits.some((each) => each.name === name));
  return { exact: limitedPart(exact), general: limitedPart(general), ports: 0 };
}

/** A role may preempt its own tasks at no charge. */
function foreignAmount({ records, resources }: Occupant, { role, name }: Account): number {
  return records.every((record) => record.role === role || isWithin(record.role, role)) ? 0 : resources.scalar(name);
}
