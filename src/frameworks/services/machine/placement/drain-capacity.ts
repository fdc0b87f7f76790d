/** Decides which instances a service can give up for maintenance. */
import { type Constraint, isPinnedTo } from "../../../common/constraints.ts";
import { isStateful } from "../../definitions/app.ts";
import { Counter } from "../indexes.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { Location } from "../records.ts";
import { capacityOf } from "../rules/rollout.ts";
import { currentVersion, type Service } from "../state.ts";
import { waitsForHome } from "../rules/homes.ts";

/** A snapshot of one service. Creating it takes time in proportion to the service's instances. */
export class DrainCapacity {
  readonly isStateful: boolean;
  readonly waitsForHome: boolean;
  readonly minReady: number;
  /** The number of indexes that have a ready instance. */
  readonly ready: number;
  readonly #count: number;
  readonly #constraints: readonly Constraint[];
  readonly #volumesByAgent = new Counter<string>();

  constructor(service: Service) {
    const { app } = currentVersion(service);
    const { indexes } = service.record;
    this.isStateful = isStateful(app) || service.volumes.size > 0;
    this.waitsForHome = waitsForHome(service);
    this.minReady = capacityOf(indexes.length, app.upgradeStrategy, this.isStateful).minReady;
    this.ready = countReady(service, () => true);
    this.#count = indexes.length;
    this.#constraints = app.constraints;
    for (const index of indexes) {
      const volume = service.volumes.get(index);
      if (volume !== undefined) this.#volumesByAgent.add(volume.agentId, 1);
    }
  }

  /** Whether no amount of waiting lets the service do without this agent: too much of its data is there, or a constraint names it. */
  isImmovable({ agentId, host }: Location): boolean {
    if (this.waitsForHome && !this.isStateful) return true;
    if (!this.isStateful) return this.#constraints.some((constraint) => isPinnedTo(constraint, host));
    const here = this.#volumesByAgent.get(agentId) ?? 0;
    return here > 0 && this.#count - here < Math.max(1, this.minReady);
  }
}

/** Counts the service's indexes that have a ready instance which `matches`. */
export function countReady({ record, instances }: Service, matches: (instance: Instance) => boolean): number {
  const ready = new Set<number>();
  for (const instance of instances.values()) if (instance.isReady && matches(instance)) ready.add(instance.record.index);
  return record.indexes.filter((index) => ready.has(index)).length;
}

/** Whether an instance restarts on this volume even during a maintenance window. */
export function isNeededOn(service: Service, volume: Location): boolean {
  const capacity = new DrainCapacity(service);
  return capacity.isImmovable(volume) || capacity.ready < capacity.minReady;
}
