/** The allocator's data, and the updates that keep the sums for shares and quota equal to the agents' ledgers. */
import { assert } from "../../util/base/assert.ts";
import { Resources } from "../model/resources/resources.ts";
import type { AgentLedger } from "./agent-ledger.ts";
import { Clients } from "./clients.ts";
import { Filters } from "./filters.ts";
import { ResourceNames } from "./quantities.ts";
import { QuotaTree } from "./quota-tree.ts";
import type { AllocatorHold, AllocatorSettings } from "./settings.ts";
import { type Client, ShareTree } from "./share-tree.ts";
import { Turns } from "./turns.ts";
import { WithheldAgents } from "./withheld-agents.ts";
import { intersection } from "../model/resources/fits.ts";

export class AllocatorState {
  readonly settings: AllocatorSettings;
  readonly names: ResourceNames = new ResourceNames();
  readonly tree: ShareTree = new ShareTree(this.names);
  readonly filters: Filters = new Filters();
  readonly turns: Turns = new Turns();
  readonly agents: Map<string, AgentLedger> = new Map();
  readonly clients: Clients = new Clients(this.tree, this.filters);
  /** Agents that have changed since their last visit. */
  readonly dirtyAgents: Set<AgentLedger> = new Set();
  /** Clients that accept offers below the cluster's minimum. */
  readonly modest: Set<Client> = new Set();
  readonly takingRevocable: Set<Client> = new Set();
  readonly heldAgents: Set<AgentLedger> = new Set();
  readonly quota: QuotaTree = new QuotaTree();
  readonly withheld: WithheldAgents = new WithheldAgents();

  constructor(settings: AllocatorSettings) {
    this.settings = settings;
  }

  /** Call it with -1 before the agent's total or activity changes, and with 1 afterwards. */
  countTotal(agent: AgentLedger, sign: 1 | -1): void {
    if (agent.active) this.tree.countTotal(agent.total, sign);
    this.countFree(agent, sign === 1);
  }

  countFree(agent: AgentLedger, isPresent: boolean = true): void {
    this.quota.countFree(agent.countedFree, -1);
    if (agent.hold !== undefined) this.#countHeldBack(agent, agent.hold, isPresent && agent.active);
    agent.countedFree = isPresent && agent.active ? agent.offerable : Resources.none;
    this.quota.countFree(agent.countedFree, 1);
  }

  setHold(agent: AgentLedger, hold: AllocatorHold | undefined): void {
    if (agent.hold !== undefined) this.#countHeldBack(agent, agent.hold, false);
    agent.hold = hold;
    if (hold === undefined) this.heldAgents.delete(agent);
    else this.heldAgents.add(agent);
    this.countFree(agent);
  }

  #countHeldBack(agent: AgentLedger, { role, resources }: AllocatorHold, isInEffect: boolean): void {
    this.quota.countOffered(role, agent.heldBack, -1);
    agent.heldBack = isInEffect ? intersection(agent.free, resources) : Resources.none;
    this.quota.countOffered(role, agent.heldBack, 1);
  }

  countOffered(client: Client, resources: Resources, sign: 1 | -1): void {
    this.names.accrue(client.offered, resources, sign);
    this.quota.countOffered(client.role, resources, sign);
  }

  uncount(agent: AgentLedger, client: Client, resources: Resources): void {
    this.tree.countHeld(client, resources, -1);
    this.countFree(agent);
    this.dirtyAgents.add(agent);
    this.clients.dropIfIdle(client);
  }

  agent(agentId: string): AgentLedger {
    const agent = this.agents.get(agentId);
    assert(agent !== undefined, () => `agent ${agentId} is unknown to the allocator`);
    return agent;
  }
}
