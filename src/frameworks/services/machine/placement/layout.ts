/** Finds an instance of one service, and the agents to which moving it would improve the spread. */
import { type AgentReport, type Placement, zoneOf } from "../../../../sdk/index.ts";
import { fieldOf } from "../../../common/constraints.ts";
import type { Siblings } from "../../../common/placement/constraint-rule.ts";
import { firstObstacle, forOffers } from "../../../common/placement/rule.ts";
import { agentRules } from "../../../common/placement/rules.ts";
import type { Instance } from "../instances/instance-state.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { Balance, type Site } from "./balance.ts";
import { addLocation, countSpreads } from "./placement.ts";
import { tieOfInstance } from "./rebalance-rules.ts";
import { rulesOf } from "./rules.ts";
import { groupingOf } from "./spread.ts";

/** Estimated microseconds, without the constraints. */
const AGENT_COST = 1;
const NO_BETTER = "it would not improve the spread";

interface Source extends Site {
  readonly instance: Instance;
}

/** A snapshot of where the instances of one service are. All zones come from the roster, so that one measure applies to all moves. */
export class Layout {
  readonly #state: State;
  readonly #service: Service;
  /** The field of GROUP_BY that takes the place of the zone. */
  readonly #field: string | undefined;
  readonly #balance: Balance<Source>;
  readonly #siblings = new Map<Source, Siblings>();

  /** Returns undefined while the agent of an instance is unknown. */
  static of(state: State, service: Service): Layout | undefined {
    const isKnown = service.instances.values().every(({ record }) => state.roster.get(record.launch!.agentId) !== undefined);
    return isKnown ? new Layout(state, service) : undefined;
  }

  private constructor(state: State, service: Service) {
    const grouping = groupingOf(currentVersion(service).app);
    this.#state = state;
    this.#service = service;
    this.#field = grouping?.field;
    const all = Array.from(service.instances.values(), (instance) => ({
      ...this.#siteOf(state.roster.get(instance.record.launch!.agentId)!),
      instance,
    }));
    // The youngest instance has the least to lose, such as a warm cache.
    const youngestFirst = (a: Source, b: Source): number => b.instance.record.launch!.stagedAt - a.instance.record.launch!.stagedAt;
    const sources = all.filter(({ instance }) => tieOfInstance(instance) === undefined).sort(youngestFirst);
    this.#balance = new Balance(all, sources, grouping?.hostsFirst === true);
  }

  /** Takes the first destination that improves the spread, beginning with the emptiest zones. */
  *findMove(excluded: ReadonlySet<string>): Generator<number, { readonly source: Source; readonly host: string } | undefined> {
    const { placement, roster } = this.#state;
    const { app } = currentVersion(this.#service);
    const { byZone } = placement.rebalancing.destinations;
    // If an empty host would not help, no host of the zone does. This makes the search of a spread service cheap.
    const isWorthwhile = (zone: string): boolean => this.#field !== undefined || this.#balance.sourcesFor({ zone, host: "" }).length > 0;
    const zones = [...byZone.keys()].filter(isWorthwhile).sort((a, b) => this.#balance.inZone(a) - this.#balance.inZone(b));
    yield AGENT_COST * byZone.size;
    for (const agentId of zones.values().flatMap((zone) => byZone.get(zone) ?? [])) {
      const agent = roster.get(agentId);
      let cost: number = AGENT_COST;
      const spend = (microseconds: number): void => void (cost += microseconds);
      if (agent === undefined) placement.rebalancing.destinations.remove(agentId, this.#state.now);
      else if (!excluded.has(agent.hostname ?? "")) {
        const site = this.#siteOf(agent);
        const isAllowed = (from: Source): boolean => firstObstacle(agentRules(placement, app, this.#siblingsOf(from)), agent, spend) === undefined;
        const source = this.#balance.sourcesFor(site).find(isAllowed);
        if (source !== undefined) return { source, host: site.host };
      }
      yield cost;
    }
    return undefined;
  }

  placementFor(source: Source, excluded: ReadonlySet<string>): Placement {
    const { placement, roster } = this.#state;
    const task = { app: source.instance.app, principal: this.#service.record.owner.principal, siblings: this.#siblingsOf(source) };
    const byRules = forOffers(rulesOf(this.#state, task));
    return (offer, planned, spend) => {
      const agent = roster.get(offer.agentId?.value ?? "");
      if (agent === undefined || !placement.rebalancing.destinations.has(agent.agentId) || excluded.has(agent.hostname ?? "")) return NO_BETTER;
      return this.#balance.improves(source, this.#siteOf(agent)) ? byRules(offer, planned, spend) : NO_BETTER;
    };
  }

  #siteOf(agent: AgentReport): Site {
    return { zone: this.#field === undefined ? zoneOf(agent) : (fieldOf(agent, this.#field) ?? ""), host: agent.hostname ?? "" };
  }

  /** As in a drain, the instance that leaves does not count for constraints. */
  #siblingsOf(source: Source): Siblings {
    const known = this.#siblings.get(source);
    if (known !== undefined) return known;
    const { app, record } = source.instance;
    const spreads = countSpreads(this.#service, record.runVersion, app);
    addLocation(spreads, record.launch!, -1);
    const siblings = { spreads: () => spreads, wanted: () => this.#service.record.indexes.length };
    this.#siblings.set(source, siblings);
    return siblings;
  }
}
