/**
 * Chooses offer operations for a framework, in the simulation and in real runs. It decides by the offer alone, so some of its operations
 * must be refused: a shared volume may be in use, and so may the id of a new volume.
 *
 * In the simulation, half of the frameworks reserve, create, resize, share, use and destroy volumes, reuse their ids, and repeat operations
 * (I39, I40). Each task reports the data that it finds, and adds its own (I41).
 */
import {
  createVolumeOperation,
  destroyVolumeOperation,
  growVolumeOperation,
  type Offer,
  persistentVolume,
  reserved,
  reserveOperation,
  shrinkVolumeOperation,
  unreserveOperation,
} from "../../../src/sdk/index.ts";
import type { Offer_Operation, Resource } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { diskOf, RESERVATION_LABEL, reservedKeyOf, unreservedOf } from "../../history/reservations.ts";
import type { Chance } from "../world/chance.ts";

/** Frameworks with volumes have roles below this one, and quota applies to it. */
export const PARENT_ROLE = "db";

export interface VolumeStep {
  readonly operations: readonly Offer_Operation[];
  /** A task is launched on this volume, in the same ACCEPT. */
  readonly volume?: Resource;
}

/** Few ids, so that new volumes take the place of destroyed ones. */
const VOLUME_IDS = ["v1", "v2"] as const;
const VOLUME_MB = 16;
/** Reserved beside each volume, so that it can grow. */
const SPARE_MB = 8;
const RESIZE_MB = 4;
const SHARED = 0.4;
/** How often operations are sent again with the agent's next offer, as if their statuses had been lost. */
const REPEATS = 0.4;

export class VolumeWorkload {
  readonly #role: string;
  readonly #prefix: string;
  readonly #chance: Chance;
  /** By agent. */
  readonly #repeats = new Map<string, readonly Offer_Operation[]>();
  #serial = 0;
  #mustRepeat: boolean;

  /**
   * @param prefix makes the ids of operations and the labels of reservations unique in the run.
   * @param repeatsFirst for real runs, which on a slow machine have too few steps to leave a repeated reservation to chance.
   */
  constructor(role: string, prefix: string, chance: Chance, repeatsFirst: boolean = false) {
    this.#mustRepeat = repeatsFirst;
    this.#role = role;
    this.#prefix = prefix;
    this.#chance = chance;
  }

  /** An operation is not acknowledged before it is repeated, because its id could then be used again (15.6). */
  willRepeat(operationId: string): boolean {
    return this.#repeats.values().some((operations) => operations.some(({ id }) => id?.value === operationId));
  }

  /** Undefined if the offer has nothing to work with. */
  next(offer: Offer): VolumeStep | undefined {
    const agent = offer.agentId?.value ?? "";
    const repeated = this.#repeats.get(agent);
    this.#repeats.delete(agent);
    if (repeated !== undefined) return { operations: repeated };
    const step = this.#choose(offer);
    if (this.#mustRepeat && step !== undefined && step.operations.length > 0) {
      this.#mustRepeat = false;
      this.#repeats.set(agent, step.operations);
      return { operations: step.operations };
    }
    if (step !== undefined && step.volume === undefined && this.#chance.happens(REPEATS)) this.#repeats.set(agent, step.operations);
    return step;
  }

  #choose({ resources }: Offer): VolumeStep | undefined {
    const chance = this.#chance;
    const id = chance.pick(VOLUME_IDS);
    const own = resources.filter((resource) => reservedKeyOf(resource)?.role === this.#role);
    const volume = own.find(({ disk }) => disk?.persistence?.id === id);
    const spares = own.filter(({ disk }) => disk?.persistence === undefined);
    const free = unreservedOf(resources).find(({ name, scalar }) => name === "disk" && scalar!.value! >= VOLUME_MB + SPARE_MB);
    if (volume === undefined) {
      if (spares.length > 0 && chance.happens(0.5)) return { operations: [unreserveOperation([chance.pick(spares)], this.#feedback())] };
      return free && this.#create(free, id);
    }
    const action = chance.pick(["launch", "launch", "launch", "resize", "resize", "destroy", "replace"] as const);
    if (action === "launch") return { operations: [], volume };
    if (action === "resize") return this.#resize(volume, spares);
    const operations = [destroyVolumeOperation(volume, this.#feedback()), unreserveOperation([diskOf(volume)], this.#feedback())];
    const created = action === "replace" && free !== undefined ? this.#create(free, id) : undefined;
    return { ...created, operations: [...operations, ...(created?.operations ?? [])] };
  }

  #create(free: Resource, id: string): VolumeStep {
    const labels = { [RESERVATION_LABEL]: `${this.#prefix}.r${(this.#serial += 1)}` };
    const disk = reserved([{ ...free, scalar: { value: VOLUME_MB + SPARE_MB } }], { role: this.#role, labels })[0]!;
    const volume = persistentVolume({ ...disk, scalar: { value: VOLUME_MB } }, { id, shared: this.#chance.happens(SHARED) });
    const operations = [reserveOperation([disk], this.#feedback()), createVolumeOperation(volume, this.#feedback())];
    return this.#chance.happens(0.7) ? { operations, volume } : { operations };
  }

  /** A shared volume cannot be resized, so it gets another task. */
  #resize(volume: Resource, spares: readonly Resource[]): VolumeStep {
    if (volume.shared !== undefined) return { operations: [], volume };
    const canGrow = spares.some((spare) => reservedKeyOf(spare)!.label === reservedKeyOf(volume)!.label);
    const resize = canGrow && (volume.scalar!.value! <= RESIZE_MB || this.#chance.happens(0.5)) ? growVolumeOperation : shrinkVolumeOperation;
    return { operations: [resize(volume, RESIZE_MB, this.#feedback())] };
  }

  #feedback(): { readonly id: string } {
    return { id: `${this.#prefix}.o${(this.#serial += 1)}` };
  }
}
