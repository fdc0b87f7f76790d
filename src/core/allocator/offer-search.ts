/** Visits agents and offers their free resources to the clients in the order of their shares, within a budget for each call. */
import { type Resources, UNRESERVED } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import { AgentVisit } from "./agent-visit.ts";
import { refusedUntil } from "./filters.ts";
import { Pass } from "./pass.ts";
import { type QuotaScope, chop, exhaustedAccount, isOwedAny } from "./quota-tree.ts";
import type { Allocation, AllocatorHold } from "./settings.ts";
import { Client, type ShareNode } from "./share-tree.ts";
import { isWorthOffering, mismatchReason, usableResources } from "./offer-requirements.ts";
import type { AllocatorState } from "./state.ts";
import { FairOrder } from "./fair-order.ts";
import type { QuotaAccount } from "./quota-account.ts";

/** The unit of cost is one client considered. An offer includes its message; a refusal is charged when it expires. */
const OFFER_COST = 50;
const REFUSAL_COST = 10;
/** A visit to an agent, even if no client is considered for it. */
const VISIT_COST = 4;
/** Skipping a role, and reducing an offer to what quota allows. */
const SKIP_COST = 0.25;
const CHOP_COST = 2;
/** Comparing an offer with one earlier decline. */
const DECLINE_COST = 1;
/** Comparisons of offer constraints that cost as much as one client. */
const COMPARISONS = 4;

export class OfferSearch {
  readonly #state: AllocatorState;
  /** The number of passes so far, which rotates the order of the agents. */
  #passes: number = 0;
  #pass: Pass | undefined;
  /** The remaining budget of the current call. */
  #budget: number = 0;

  constructor(state: AllocatorState) {
    this.#state = state;
  }

  get pending(): boolean {
    const { dirtyAgents, clients, withheld, filters } = this.#state;
    return this.#pass !== undefined || dirtyAgents.size > 0 || clients.anyFresh || withheld.isSweeping || filters.isClearing;
  }

  /** A pass that exceeds the budget continues in the next call. */
  run(now: number, budget: number): Allocation[] {
    this.#budget = budget;
    for (const agent of this.#state.filters.expire(now, budget / REFUSAL_COST)) {
      this.#state.dirtyAgents.add(agent);
      this.#budget -= REFUSAL_COST;
    }
    this.#state.filters.clearSome();
    this.#state.turns.expire(now);
    const out: Allocation[] = [];
    this.#state.quota.refresh();
    this.#pass ??= this.#begin();
    while (this.#pass !== undefined && this.#budget > 0) {
      const agent = this.#pass.next();
      if (agent !== undefined && this.#state.agents.get(agent.id) === agent) this.#visit(agent, out);
      if (!this.#pass.isDone) continue;
      this.#state.clients.settle(this.#pass.fresh);
      this.#pass = undefined;
    }
    this.#state.withheld.wake();
    while (this.#state.withheld.isSweeping && this.#budget > 0) {
      const agent = this.#state.withheld.next();
      if (agent === undefined) this.#state.withheld.wake();
      else this.#visit(agent, out, true);
    }
    return out;
  }

  #begin(): Pass | undefined {
    if (!this.pending) return undefined;
    const agents = this.#state.clients.anyFresh ? this.#state.agents : this.#state.dirtyAgents;
    const pass = new Pass(agents, this.#passes++, this.#state.clients.takeFresh());
    if (!pass.isDone) return pass;
    this.#state.clients.settle(pass.fresh);
    return undefined;
  }

  #visit(agent: AgentLedger, out: Allocation[], isSwept: boolean = false): void {
    const changed = this.#state.dirtyAgents.delete(agent) || isSwept;
    if (changed) this.#state.withheld.delete(agent);
    this.#budget -= VISIT_COST;
    if (!agent.active) return;
    const visit = new AgentVisit(
      agent,
      !changed,
      this.#state.modest.size > 0 ? [] : this.#state.settings.minimum,
      this.#state.takingRevocable.size > 0,
    );
    if (agent.hold !== undefined) this.#serveHold(agent.hold, visit, out);
    this.#serveAll(visit, out);
    if (visit.passedOverTurn === undefined) return;
    // The clients that were passed over get what is left.
    visit.isFirstAttempt = false;
    visit.isBlocked = false;
    if (agent.hold !== undefined && !visit.keepsHold) this.#serveHold(agent.hold, visit, out);
    this.#serveAll(visit, out);
  }

  /** Lifts the hold for the clients that come before the claimant, and then for the claimant, if all that it waits for is free. */
  #serveHold(hold: AllocatorHold, visit: AgentVisit, out: Allocation[]): void {
    const { agent } = visit;
    const claimant = this.#state.clients.find(hold.frameworkId, hold.role);
    if (claimant === undefined) return;
    this.#budget -= OFFER_COST;
    this.#state.setHold(agent, undefined);
    if (hold.isFirm !== true) {
      const order = new FairOrder(this.#state);
      visit.admits = (client): boolean => (hold.precedenceOf?.(client.role) || order.compare(claimant, client)) > 0;
      visit.update();
      this.#serveAll(visit, out);
      visit.admits = undefined;
    }
    const { resources } = chop(this.#quotaOf(claimant), usableResources(agent, claimant));
    const isWanted = hold.isPaused !== true && claimant.wantsOffers && mismatchReason(agent, claimant.wishes, this.#state.settings) === undefined;
    const isMet = isWanted && resources.contains(hold.resources);
    const isAhead = !visit.isFirstAttempt || visit.passedOverTurn === undefined;
    if (isMet && (isAhead || this.#takesTurn(claimant, visit, resources)))
      out.push({ ...this.#allocate(claimant, visit, resources), meetsHold: true });
    else this.#state.setHold(agent, hold);
    visit.keepsHold = isWanted && !isAhead && !isMet && usableResources(agent, claimant, agent.unused).contains(hold.resources);
    visit.update();
  }

  #serveAll(visit: AgentVisit, out: Allocation[]): void {
    if (visit.isBlocked) return;
    if (visit.hasUnreserved && this.#state.quota.hasUnmetGuarantee) {
      visit.onlyOwed = true;
      this.#serve(this.#state.tree.root, visit, out);
      visit.onlyOwed = false;
    }
    if (!visit.isOver && !visit.isBlocked) this.#serve(this.#state.tree.root, visit, out);
    if (visit.isWithheld && !visit.isOver) this.#state.withheld.add(visit.agent);
  }

  #serve(node: ShareNode, visit: AgentVisit, out: Allocation[]): void {
    for (const next of this.#state.tree.inOrder(node)) {
      if (!this.#isCandidate(next, visit)) {
        this.#budget -= SKIP_COST;
        continue;
      }
      this.#budget -= 1;
      if (!(next instanceof Client)) this.#serve(next, visit, out);
      else if (!visit.onlyFresh || next.fresh) this.#offer(next, visit, out);
      if (visit.isOver || visit.isBlocked) return;
    }
  }

  /** False if no client at or below the node can be offered anything in this stage of the visit. */
  #isCandidate(node: ShareNode, visit: AgentVisit): boolean {
    if (this.#state.quota.quotas.size === 0) return visit.hasUnreserved || visit.hasRevocable || visit.hasReservationFor(node.role);
    const quota = this.#quotaOf(node);
    if (visit.onlyOwed && quota.family.unmet === 0) return false;
    if (visit.hasRevocable || visit.hasReservationFor(node.role)) return true;
    if (!visit.hasUnreserved) return false;
    const exhausted = quota.hasQuotaBelow && !(node instanceof Client) ? undefined : exhaustedAccount(quota);
    if (exhausted === undefined) return true;
    this.#withhold(visit, exhausted, UNRESERVED, 0);
    return false;
  }

  #offer(client: Client, visit: AgentVisit, out: Allocation[]): void {
    const { wishes } = client;
    const { agent } = visit;
    if (visit.admits?.(client) === false) return;
    if (wishes.constraints?.isNew(agent.facts) === true) this.#budget -= wishes.constraints.size / COMPARISONS;
    if (mismatchReason(agent, wishes, this.#state.settings) !== undefined) return;
    const usable = usableResources(agent, client);
    if (this.#state.quota.quotas.size === 0) return this.#offerUnlessRefused(client, visit, usable, out);
    const quota = this.#quotaOf(client);
    if (visit.onlyOwed && !isOwedAny(quota, usable)) return;
    this.#budget -= CHOP_COST;
    const { resources, shortages } = chop(quota, usable);
    this.#offerUnlessRefused(client, visit, resources, out);
    for (const { account, reservedTo } of shortages) this.#withhold(visit, account, reservedTo);
  }

  #withhold(visit: AgentVisit, account: QuotaAccount, reservedTo: string, allowance?: number): void {
    // While a hold is lifted, an allowance can be smaller than it really is. It would seem to grow, and cause sweeps without end.
    if (visit.admits !== undefined) return;
    visit.isWithheld = true;
    this.#state.withheld.watch(account, reservedTo, allowance);
  }

  #offerUnlessRefused(client: Client, visit: AgentVisit, resources: Resources, out: Allocation[]): void {
    const { agent } = visit;
    if (!isWorthOffering(resources, agent, client, this.#state.settings.minimum)) return;
    if (refusedUntil(client, agent, resources) !== undefined) return;
    if (this.#takesTurn(client, visit, resources)) out.push(this.#allocate(client, visit, resources));
  }

  /** Whether the client gets the resources now. Otherwise it records in the visit why not. */
  #takesTurn(client: Client, visit: AgentVisit, resources: Resources): boolean {
    if (!visit.isFirstAttempt) return true;
    if (visit.isBlocked) return false;
    const { turn, hasDeclined, comparisons } = this.#state.turns.last(client, visit.agent, resources);
    this.#budget -= comparisons * DECLINE_COST;
    if (hasDeclined) visit.passedOverTurn ??= turn;
    if (visit.passedOverTurn === undefined || turn < visit.passedOverTurn) return true;
    visit.isBlocked = !hasDeclined;
    return false;
  }

  #allocate(client: Client, visit: AgentVisit, resources: Resources): Allocation {
    const { agent } = visit;
    agent.offer(client, resources);
    this.#state.countFree(agent);
    visit.update();
    this.#state.countOffered(client, resources, 1);
    this.#state.tree.countTurn(client);
    this.#state.tree.countHeld(client, resources, 1);
    this.#budget -= OFFER_COST;
    return { frameworkId: client.frameworkId, role: client.role, agentId: agent.id, resources };
  }

  #quotaOf(node: ShareNode): QuotaScope {
    if (node.quota?.quotas !== this.#state.quota.quotas) node.quota = this.#state.quota.scopeOf(node.role);
    return node.quota;
  }
}
