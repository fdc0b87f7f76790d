/**
 * Plays the loss of one host on a trial placement, in the order in which the room would be taken: automatic recoveries, for which it is
 * kept, then the replacements of the other instances, and then the recoveries that need a command.
 *
 * For example, h2 has a database with 1 CPU and two workers with 0.5 each. The copy is on h1, which has 0.5 free and one worker, and h3 has
 * 1 free. The worker of h1 gives way, and takes half of h3. One replacement gets the other half, so the workers lack 0.5 CPUs.
 */
import type { Steps } from "../../../common/steps.ts";
import type { Demand, Obstacle } from "../../../common/waiting/demand.ts";
import type { ClusterSnapshot } from "../../../common/waiting/snapshot.ts";
import { type Outcome, Trial } from "../../../common/waiting/trial.ts";
import { isStateful, isStep } from "../../definitions/app.ts";
import { leaseSecondsOf } from "../../definitions/durability.ts";
import { holdsIndex } from "../../machine/instances/lifecycle.ts";
import { describeAmounts } from "../../machine/placement/amounts.ts";
import { needsOf, replacementDemand } from "../../machine/views/demands.ts";
import { DrainCapacity } from "../../machine/placement/drain-capacity.ts";
import { priorityOf } from "../../machine/placement/room-rule.ts";
import { isTied, mayMove, spareOf } from "../../machine/room/giving-way.ts";
import type { Claimant } from "../../machine/room/room-state.ts";
import { currentVersion, isRemoving, type Service, type State } from "../../machine/state.ts";
import { drainTargetOf } from "../../machine/volumes/copies/drains.ts";
import type { CopyRecord } from "../../machine/volumes/copies/set-records.ts";
import { volumeOf } from "../../machine/volumes/copies/sets.ts";
import { guestsOf } from "../../machine/volumes/guests/holders.ts";
import { waitsForHome } from "../../machine/rules/homes.ts";

interface Recovery {
  readonly service: Service;
  readonly index: number;
  readonly copy: CopyRecord;
  readonly demand: Demand;
}

/** Any other obstacle, such as a constraint, follows from the definition, and more room would not remove it. */
const LACK_OF_ROOM: ReadonlySet<Obstacle["code"]> = new Set(["in_use", "reserved", "too_small", "port_in_use", "quota_limit", "quota_guarantees"]);

/** Returns what each service with a copy or with several instances would lack. */
export function shortagesWithout(state: State, snapshot: ClusterSnapshot, agentIds: ReadonlySet<string>): Steps<Map<Service, string>> {
  return new HostLoss(state, snapshot, agentIds).play();
}

class HostLoss {
  readonly #state: State;
  readonly #lost: ReadonlySet<string>;
  readonly #trial: Trial;
  readonly #shortages = new Map<Service, string>();
  /** Each counts its placements for the constraints of its service. */
  readonly #demands = new Map<Service, Demand>();
  /** By agent: a service for each instance that could still give way. */
  readonly #movable = new Map<string, Service[]>();
  /** How many instances have stopped without a successor. */
  readonly #spared = new Map<Service, number>();

  constructor(state: State, snapshot: ClusterSnapshot, lost: ReadonlySet<string>) {
    this.#state = state;
    this.#lost = lost;
    this.#trial = new Trial({
      ...snapshot,
      agents: snapshot.agents.map((agent) => (lost.has(agent.id) ? { ...agent, outage: "disconnected" } : agent)),
    });
  }

  *play(): Steps<Map<Service, string>> {
    const instances = [...this.#lost].flatMap((agentId) => [...this.#state.instances.byAgent.get(agentId)]).filter(holdsIndex);
    for (const { app, record } of instances) {
      if (!isStateful(app)) this.#trial.release(record.launch!.agentId, needsOf(app, undefined));
      yield;
    }
    const recoveries = this.#recoveries();
    const isAutomatic = ({ service }: Recovery): boolean => leaseSecondsOf(currentVersion(service).app) !== undefined;
    for (const recovery of recoveries) if (isAutomatic(recovery)) yield* this.#recover(recovery);
    const replaced = instances.filter(({ app, service }) => !isStateful(app) && app.everyHost !== true && !app.volumesFrom && !isRemoving(service));
    // A single instance gets no warning, so it takes its room first.
    const byService = [...Map.groupBy(replaced, ({ service }) => service)].sort(([a], [b]) => a.record.indexes.length - b.record.indexes.length);
    for (const [service, { length }] of byService) if (!waitsForHome(service)) yield* this.#replace(service, length);
    for (const recovery of recoveries) if (!isAutomatic(recovery)) yield* this.#recover(recovery);
    return this.#shortages;
  }

  #recoveries(): Recovery[] {
    const volumes = [...this.#lost].flatMap((agentId) => [...this.#state.volumes.byAgent.get(agentId)]);
    return volumes.flatMap((volume) => {
      const { serviceId, index } = volume;
      const service = this.#state.services.get(serviceId);
      if (service?.volumes.get(index) !== volume || !service.record.indexes.includes(index)) return [];
      const copy = drainTargetOf(this.#state, service, index, this.#lost);
      if (copy === undefined) return [];
      const { app } = currentVersion(service);
      // It reserves unreserved resources. Its role's quota is no obstacle, because the lost agent's reservation stops counting.
      const terms = { role: "*", priority: priorityOf(this.#state, app), agentId: copy.agentId, makesClaim: true };
      const demand = { ...needsOf(app, volumeOf(volume, copy)), ...terms };
      return [{ service, index, copy, demand }];
    });
  }

  *#recover({ service, index, copy, demand }: Recovery): Steps<void> {
    const lack = lackIn(yield* this.#placeWithRoom({ service, cause: "loss" }, demand), 1);
    if (lack !== undefined) return void this.#shortages.set(service, `instance ${index} has no room on ${copy.host}, which has its copy: ${lack}`);
    for (const guest of guestsOf(this.#state, service.record.id, service.record.owner.principal)) {
      const { app } = currentVersion(guest);
      const each = { ...needsOf(app, undefined), agentId: copy.agentId, makesClaim: true };
      for (let left = isStep(app) ? 0 : guest.record.indexes.length; left > 0 && !this.#shortages.has(guest); left--) {
        const missing = lackIn(yield* this.#placeWithRoom({ service: guest, cause: "loss" }, each), left);
        if (missing !== undefined) this.#shortages.set(guest, `it has no room on ${copy.host}, which has the copy of its volumes: ${missing}`);
      }
    }
  }

  *#replace(service: Service, count: number): Steps<void> {
    const outcome = yield* this.#trial.place(this.#demandOf(service), count);
    const wanted = service.record.indexes.length;
    if (typeof outcome === "string" || outcome.isPartial || wanted < 2) return;
    const missing = count - outcome.placed;
    const obstacle = outcome.obstacles.find(({ code }) => LACK_OF_ROOM.has(code));
    const isBatch = priorityOf(this.#state, currentVersion(service).app) === "batch";
    if (obstacle === undefined || isBatch || wanted - missing >= Math.max(1, new DrainCapacity(service).minReady)) return;
    const lack = describeLack({ ...obstacle, available: 0 }, missing);
    this.#shortages.set(service, `the other hosts have no room for ${missing} of its ${wanted} instances: ${lack}`);
  }

  *#placeWithRoom(claimant: Claimant, demand: Demand): Steps<Outcome> {
    const agentId = demand.agentId!;
    const movable = this.#movableOn(agentId);
    let outcome = yield* this.#trial.place(demand, 1);
    for (const service of [...movable]) {
      if (typeof outcome === "string") break;
      if (!(yield* this.#leaves(claimant, service, agentId))) continue;
      movable.splice(movable.indexOf(service), 1);
      this.#trial.release(agentId, needsOf(currentVersion(service).app, undefined));
      outcome = yield* this.#trial.place(demand, 1);
    }
    return outcome;
  }

  /** Returns whether one instance of the service can give way. */
  *#leaves(claimant: Claimant, service: Service, agentId: string): Steps<boolean> {
    yield;
    if (mayMove(this.#state, claimant, service)) {
      const demand = this.#demandOf(service);
      const rules: Demand["rules"] = (offer) => (offer.agentId?.value === agentId ? { code: "placement" } : demand.rules!(offer));
      if (typeof (yield* this.#trial.place({ ...demand, rules }, 1)) === "string") return true;
    }
    const spared = this.#spared.get(service) ?? 0;
    if (spared >= spareOf(this.#state, claimant, service)) return false;
    this.#spared.set(service, spared + 1);
    return true;
  }

  #demandOf(service: Service): Demand {
    const known = this.#demands.get(service);
    if (known !== undefined) return known;
    const demand = replacementDemand(this.#state, service, this.#lost);
    const onPlaced: Demand["onPlaced"] = (offer) => {
      demand.onPlaced!(offer);
      this.#movableOn(offer.agentId!.value!).push(service);
    };
    this.#demands.set(service, { ...demand, onPlaced });
    return this.#demands.get(service)!;
  }

  #movableOn(agentId: string): Service[] {
    const untied = (): Service[] => [...this.#state.instances.byAgent.get(agentId)].flatMap((each) => (isTied({}, each) ? [] : each.service));
    if (!this.#movable.has(agentId)) this.#movable.set(agentId, untied());
    return this.#movable.get(agentId)!;
  }
}

/** For `count` tasks that can run on only one agent. */
function lackIn(outcome: Outcome, count: number): string | undefined {
  const obstacle = typeof outcome === "string" ? undefined : outcome.obstacles.find(({ code }) => LACK_OF_ROOM.has(code));
  return obstacle && describeLack(obstacle, count);
}

/** The figures of a quota are left out, because the owner may not be allowed to see them. */
function describeLack({ code, subject = "", needed = 0, available = 0 }: Obstacle, count: number): string {
  if (code === "port_in_use") return `port ${subject} is in use`;
  if (code === "quota_limit" || code === "quota_guarantees") return `a quota leaves too little of the resource ${subject}`;
  return `it needs ${describeAmounts({ [subject]: count * needed - available })} more`;
}
