/**
 * Decides which framework is offered which agent: Dominant Resource Fairness with weights over the tree of roles (DRF:
 * Ghodsi et al. 2011; hierarchy and coarse offers as in Mesos). An offer is all that remains of one agent and is usable
 * in the role, reduced to what quota allows. Driven by events: a pass looks only at agents that changed, or at all of them for frameworks that newly
 * want offers. The same calls in the same order give the same offers. It knows no clock.
 * A call that contradicts the books (an agent added twice, more released than held) is a bug of the caller and throws.
 */
import { assert } from "../../util/base/assert.ts";
import { type Checked, accept, refuse } from "../model/checked.ts";
import type { Quotas } from "../model/offers/quota.ts";
import { type Conversion, Resources } from "../model/resources/resources.ts";
import type { RoleConsumption } from "../model/offers/role-consumption.ts";
import { AgentLedger } from "./agent-ledger.ts";
import { type Demand, demandFor } from "./demand.ts";
import { explain } from "./explain.ts";
import { refusalMs } from "./filters.ts";
import { violations } from "./invariants.ts";
import { type QuotaBreach, breachOf } from "./reservation-quota.ts";
import type { Allocation, AllocatorAgent, AllocatorFramework, AllocatorHold, AllocatorSettings } from "./settings.ts";
import type { Explanation, Holding, RoleShare, Tally, Violation } from "./settings.ts";
import { DEFAULT_SETTINGS } from "./settings.ts";
import type { Client } from "./share-tree.ts";
import { type OfferRequirements, acceptsSmallerOffers, sameRequirements } from "./offer-requirements.ts";
import { OfferSearch } from "./offer-search.ts";
import { AllocatorState } from "./state.ts";
import { type Claimant, Forecast, type RoleResources } from "./forecast.ts";

export class Allocator {
  readonly #state: AllocatorState;
  readonly #search: OfferSearch;

  constructor(settings: Partial<AllocatorSettings> = {}) {
    this.#state = new AllocatorState({ ...DEFAULT_SETTINGS, ...settings });
    this.#search = new OfferSearch(this.#state);
  }

  // Frameworks

  /** A framework subscribes. What it already holds counts from the start. */
  addFramework(frameworkId: string, framework: AllocatorFramework): void {
    this.updateFramework(frameworkId, framework);
  }

  /**
   * Replaces all that is known of it. Offers in removed roles are the caller's to return. A role that is no longer
   * suppressed loses its refusals, as by `revive`.
   */
  updateFramework(frameworkId: string, framework: AllocatorFramework): void {
    const roles = new Set(framework.roles);
    const suppressed = new Set(framework.suppressedRoles);
    for (const client of this.#state.clients.of(frameworkId)) if (!roles.has(client.role)) this.#unsubscribe(client);
    for (const role of roles) {
      const client = this.#state.clients.ensure(frameworkId, role);
      if (client.suppressed && !suppressed.has(role)) {
        this.#state.filters.clear(client);
        this.#state.turns.resumed(client);
      }
      const others = this.#wish(client, framework);
      this.#state.clients.subscribe(client, suppressed.has(role));
      if (others && client.wantsOffers) this.#state.clients.refresh(client);
    }
  }

  /** A framework leaves or is disconnected: no more offers. What its tasks use stays charged until released. */
  removeFramework(frameworkId: string): void {
    for (const client of this.#state.clients.of(frameworkId)) this.#unsubscribe(client);
  }

  /** No offers in these roles until revived; roles it is not subscribed in are ignored. */
  suppress(frameworkId: string, roles: Iterable<string>): void {
    for (const role of roles) {
      const client = this.#state.clients.find(frameworkId, role);
      if (client?.subscribed) this.#state.clients.subscribe(client, true);
    }
  }

  /** Whether a framework has as many offers as it may have: no more of them until it has fewer. Refusals stay. */
  sate(frameworkId: string, sated: boolean): void {
    for (const client of this.#state.clients.of(frameworkId)) this.#state.clients.sate(client, sated);
  }

  /** Offers again in these roles, and all its refusals there are forgotten. */
  revive(frameworkId: string, roles: Iterable<string>): void {
    for (const role of roles) {
      const client = this.#state.clients.find(frameworkId, role);
      if (!client?.subscribed) continue;
      if (client.suppressed) this.#state.turns.resumed(client);
      this.#state.turns.revived(client);
      this.#state.filters.clear(client);
      this.#state.clients.subscribe(client, false);
      this.#state.clients.refresh(client);
    }
  }

  /** @param weight above 0; 1 is the default. Counts against the siblings of the role. */
  setWeight(role: string, weight: number): void {
    assert(weight > 0 && Number.isFinite(weight), () => `weight ${weight} of role ${role} is not above 0`);
    this.#state.tree.setWeight(role, weight);
  }

  // Quota

  /**
   * Replaces all quotas, unless they are the same object as before. Offers that now exceed them are the caller's to rescind.
   *
   * @param stored what tasks and reservations consume on all agents, including those that the allocator does not know. The
   *   caller keeps it up to date.
   */
  setQuotas(quotas: Quotas, stored: RoleConsumption): void {
    if (quotas === this.#state.quota.quotas) return;
    this.#state.quota.set(quotas, stored);
    this.#state.withheld.sweepAll();
  }

  /** Whether an outstanding offer exceeds a limit, or holds resources that a guarantee needs. */
  exceedsQuota(role: string, offered: Resources): boolean {
    this.#state.quota.refresh();
    return this.#state.quota.isExceededBy(role, offered);
  }

  /** The limit or guarantee that a reservation without an offer would violate. Without `countsOffers`, rescinding offers would not help. */
  quotaBreach(agentId: string, conversion: Conversion, { countsOffers }: { readonly countsOffers: boolean }): QuotaBreach | undefined {
    return this.#state.quota.quotas.size === 0 ? undefined : breachOf(this.#state.quota.usage(countsOffers), conversion, this.#state.agent(agentId).active);
  }

  /** Whether quota withholds anything. A change of the stored consumption may then allow an offer, which `pending` does not show. */
  get isWithholding(): boolean {
    return !this.#state.withheld.isEmpty;
  }

  // Agents

  addAgent(agentId: string, { total, active, facts }: AllocatorAgent): void {
    assert(!this.#state.agents.has(agentId), () => `agent ${agentId} was added before`);
    const agent = new AgentLedger(agentId, total, active, facts);
    this.#state.agents.set(agentId, agent);
    this.#state.countTotal(agent, 1);
    this.#state.dirtyAgents.add(agent);
  }

  /** Changes the total, for instance when the agent came back with other resources. Its charges stay. */
  updateAgent(agentId: string, { total, active }: Omit<AllocatorAgent, "facts">): void {
    const agent = this.#state.agent(agentId);
    this.#state.countTotal(agent, -1);
    agent.setTotal(total);
    agent.active = active;
    this.#state.countTotal(agent, 1);
    this.#state.dirtyAgents.add(agent);
  }

  setAgentActive(agentId: string, active: boolean): void {
    const agent = this.#state.agent(agentId);
    if (agent.active !== active) this.updateAgent(agentId, { total: agent.total, active });
  }

  /** The disks with these roots, and their volumes, are left out of later offers. */
  setFailedDisks(agentId: string, roots: readonly string[]): void {
    const agent = this.#state.agent(agentId);
    agent.failedDisks = roots;
    this.#state.dirtyAgents.add(agent);
  }

  /** Forgets an agent with all that is held on it; unknown ones are ignored. */
  removeAgent(agentId: string): void {
    const agent = this.#state.agents.get(agentId);
    if (agent === undefined) return;
    this.#state.countTotal(agent, -1);
    for (const [client, { used, offered, clashing }] of agent.holdings) {
      for (const held of [used, offered, ...clashing]) this.#state.tree.countHeld(client, held, -1);
      this.#state.countOffered(client, offered, -1);
      client.agents.delete(agent);
      this.#state.clients.dropIfIdle(client);
    }
    this.#state.filters.forgetAgent(agent);
    this.#state.withheld.delete(agent);
    this.#state.agents.delete(agentId);
    this.#state.heldAgents.delete(agent);
    this.#state.dirtyAgents.delete(agent);
  }

  // Charges

  /** Counts what a task or executor uses, whether it fits or not and whether its framework is here or not. */
  charge(frameworkId: string, role: string, agentId: string, resources: Resources): void {
    if (resources.isEmpty) return;
    const client = this.#state.clients.ensure(frameworkId, role);
    const agent = this.#state.agent(agentId);
    agent.charge(client, resources);
    this.#state.countFree(agent);
    this.#state.tree.countHeld(client, resources, 1);
  }

  /** Frees what was used. On an agent that was removed there is nothing left to free. */
  release(frameworkId: string, role: string, agentId: string, resources: Resources): void {
    const agent = this.#state.agents.get(agentId);
    if (agent === undefined || resources.isEmpty) return;
    const client = this.#state.clients.ensure(frameworkId, role);
    agent.release(client, resources);
    this.#state.uncount(agent, client, resources);
  }

  // Offers

  /** Whether `allocate` has anything to look at, apart from refusals that end (`nextDeadline`). */
  get pending(): boolean {
    return this.#search.pending;
  }

  /** When `allocate` should be called even if nothing happens: the next refusal ends. */
  nextDeadline(): number | undefined {
    return this.#state.filters.nextDeadline();
  }

  /**
   * Sets aside what can be offered and says to whom. Ends as soon as nothing changed since the last time.
   *
   * @param budget of clients looked at: a pass that costs more is left `pending`, and the next call goes on with it.
   */
  allocate(now: number, budget = Infinity): Allocation[] {
    return this.#search.run(now, budget);
  }

  /**
   * Takes back an offer or what is left of one: declined, rescinded, partly accepted.
   *
   * @param filterSeconds how long the framework is not offered this much of the agent or less, in this role: absent,
   *   negative or NaN is 5, 0 is not at all, at most 365 days (Mesos: Filters.refuse_seconds).
   */
  returnOffer(
    frameworkId: string,
    role: string,
    agentId: string,
    resources: Resources,
    filterSeconds: number | undefined,
    now: number,
  ): void {
    const agent = this.#state.agents.get(agentId);
    if (agent === undefined || resources.isEmpty) return;
    const client = this.#state.clients.ensure(frameworkId, role);
    agent.unoffer(client, resources);
    this.#state.countOffered(client, resources, -1);
    const duration = refusalMs(filterSeconds);
    if (duration > 0 && client.subscribed) {
      this.#state.filters.add(client, agent, resources, now + duration);
      this.#state.turns.declined(client, agent, resources, now);
    }
    this.#state.uncount(agent, client, resources);
  }

  /** Part of an offer becomes used by a task. Return the rest with `returnOffer`. */
  convertOffer(frameworkId: string, role: string, agentId: string, resources: Resources): void {
    if (resources.isEmpty) return;
    const client = this.#state.clients.ensure(frameworkId, role);
    const agent = this.#state.agent(agentId);
    agent.convert(client, resources);
    this.#state.turns.launched(client, agent);
    this.#state.countOffered(client, resources, -1);
  }

  /** Every framework in each of its roles. They may change during the iteration. */
  clients(): Iterable<Claimant & { readonly wantsOffers: boolean }> {
    return this.#state.clients.all();
  }

  /** Whether a client waits for the resources of an outstanding offer. */
  demandFor(offer: Allocation, client: Claimant): Demand {
    return demandFor(this.#state, offer, client);
  }

  // Claims

  /** Replaces or ends the agent's hold. A hold also ends with the offer that meets it, and with `removeAgent`. Unknown agents are ignored. */
  setHold(agentId: string, hold: AllocatorHold | undefined): void {
    const agent = this.#state.agents.get(agentId);
    if (agent === undefined) return;
    this.#state.setHold(agent, hold);
    this.#state.dirtyAgents.add(agent);
  }

  /** Whether the agent is active, and the claimant wants offers. */
  mayOffer(agentId: string, { frameworkId, role }: Claimant): boolean {
    return this.#state.agents.get(agentId)?.active === true && this.#state.clients.find(frameworkId, role)?.wantsOffers === true;
  }

  /** @param leaving the tasks that firm holds wait for. */
  forecast(leaving: Iterable<RoleResources>): Forecast {
    return new Forecast(this.#state, leaving);
  }

  // Offer operations

  /**
   * Applies a conversion to the agent's total and to resources that are offered to a client, and returns the new total.
   * The caller has checked that the client's offers contain what it consumes, and rescinds other offers of a shared
   * volume that it destroys. A refusal changes nothing.
   */
  applyToOffer(frameworkId: string, role: string, agentId: string, conversion: Conversion): Checked<Resources> {
    const agent = this.#state.agent(agentId);
    const total = this.totalAfter(agentId, conversion);
    if (!total.ok) return total;
    const client = this.#state.clients.ensure(frameworkId, role);
    this.#state.countTotal(agent, -1);
    agent.convertOffered(client, conversion, total.value);
    this.#state.countTotal(agent, 1);
    for (const [resources, sign] of [[conversion.consumed, -1], [conversion.converted, 1]] as const) {
      this.#state.countOffered(client, resources, sign);
      this.#state.tree.countHeld(client, resources, sign);
    }
    this.#state.dirtyAgents.add(agent);
    return total;
  }

  /**
   * Applies a conversion to resources that are neither used nor offered, and returns the new total. A refusal changes nothing. An
   * over-committed agent counts nothing as free, so there the caller must have checked that.
   */
  applyToFree(agentId: string, conversion: Conversion): Checked<Resources> {
    const agent = this.#state.agent(agentId);
    const total = this.totalAfter(agentId, conversion);
    if (!total.ok) return total;
    const needed = conversion.consumed.exclusive();
    if (!agent.overCommitted && !agent.free.contains(needed)) return refuse(`${needed.toString()} is in use or offered`);
    this.updateAgent(agentId, { total: total.value, active: agent.active });
    return total;
  }

  /** The agent's total after a conversion, without applying it. Refuses to consume a volume that is in use. */
  totalAfter(agentId: string, conversion: Conversion): Checked<Resources> {
    const agent = this.#state.agent(agentId);
    const total = agent.total.apply(conversion);
    if (!total.ok) return total;
    const inUse = conversion.consumed.volumes().find((volume) => agent.usesAny(Resources.of([volume])));
    return inUse === undefined ? accept(total.value) : refuse(`persistent volume '${inUse.traits.volume.id}' is in use`);
  }

  // Views

  /** What of an agent is neither used nor offered; nothing while it is over-committed. */
  available(agentId: string): Resources {
    return this.#state.agent(agentId).free;
  }

  /** More runs on the agent than it has now. */
  isOverCommitted(agentId: string): boolean {
    return this.#state.agent(agentId).overCommitted;
  }

  /** The holdings of each client on an agent. `offered` omits shared volumes. */
  holdingsOn(agentId: string): Holding[] {
    return [...this.#state.agent(agentId).holdings].map(([{ frameworkId, role }, { used, offered, clashing, sharedUse }]) => ({
      frameworkId,
      role,
      used: Resources.sum([used, ...clashing, sharedUse.used]),
      offered,
    }));
  }

  /** What a framework holds, by role. */
  talliesOf(frameworkId: string): Tally[] {
    return this.#state.clients.of(frameworkId).map((client) => ({
      frameworkId,
      role: client.role,
      used: this.#state.names.byName(client.held.map((amount, index) => amount - (client.offered[index] ?? 0))),
      offered: this.#state.names.byName(client.offered),
      share: this.#state.tree.shareOf(client),
    }));
  }

  /** Weighted dominant shares of all roles in use, parents before children. */
  roleShares(): RoleShare[] {
    const tree = this.#state.tree;
    return [...tree.roles()].map(([role, node]) => ({ role, weight: node.weight, share: tree.shareOf(node) }));
  }

  /** Why an agent is not offered to a framework in a role. */
  explain(frameworkId: string, role: string, agentId: string): Explanation {
    this.#state.quota.refresh();
    return explain(this.#state.agents.get(agentId), this.#state.clients.find(frameworkId, role), this.#state.settings, this.#state.quota.scopeOf(role));
  }

  /** Recounts everything; empty when the books are right. Costs a full pass: for tests and diagnosis. */
  invariants(): Violation[] {
    const agents = [...this.#state.agents.values()];
    const offers = agents.flatMap(({ holdings }) => [...holdings].map(([{ role }, { offered }]) => [role, offered] as const));
    const free = agents.filter(({ active }) => active).map((agent) => agent.offerable);
    for (const { hold, heldBack } of this.#state.heldAgents) offers.push([hold!.role, heldBack]);
    return [...violations(agents, this.#state.tree, this.#state.names), ...this.#state.quota.violations(offers, free)];
  }

  // Inside

  /** Whether these are other wishes than before. */
  #wish(client: Client, { capabilities, constraints, minimums }: AllocatorFramework): boolean {
    const { gpu = false, regionAware = false, shared = false, refinement = false, revocable = false } = capabilities;
    const wishes: OfferRequirements = { gpu, regionAware, shared, refinement, revocable, constraints: constraints?.get(client.role), minimum: minimums?.get(client.role) };
    if (sameRequirements(wishes, client.wishes)) return false;
    client.wishes = wishes;
    if (acceptsSmallerOffers(wishes.minimum, this.#state.settings.minimum)) this.#state.modest.add(client);
    else this.#state.modest.delete(client);
    if (revocable) this.#state.takingRevocable.add(client);
    else this.#state.takingRevocable.delete(client);
    return true;
  }

  #unsubscribe(client: Client): void {
    this.#state.modest.delete(client);
    this.#state.takingRevocable.delete(client);
    this.#state.clients.unsubscribe(client);
  }
}
