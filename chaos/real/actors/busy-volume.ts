/**
 * Tries to destroy a shared volume while a task uses it, which the master must refuse (I41). The random operations of `VolumeWorkload`
 * rarely do that in a real run, because a slow machine completes few of them.
 */
import { createVolumeOperation, destroyVolumeOperation, type Offer, persistentVolume, reserved, reserveOperation } from "../../../src/sdk/index.ts";
import type { Offer_Operation, Resource } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { RESERVATION_LABEL, unreservedOf } from "../../history/reservations.ts";
import type { VolumeStep } from "../../sim/actors/volume-workload.ts";

/** The life of the task, which must outlast the wait for an offer and the removal of the data. */
export const BUSY_BEATS = 50;

const VOLUME_ID = "busy";
const VOLUME_MB = 16;
/** A task is reported as running before it has written to its volume. */
const WRITE_MS = 1_000;
/** A drain or a failover can spoil an attempt. */
const ATTEMPTS = 3;

export class BusyVolume {
  readonly #role: string;
  readonly #prefix: string;
  #user: { readonly taskId: string; readonly agentId: string | undefined; runningSince?: number; sentDestroy?: true } | undefined;
  #attempts = 0;
  #serial = 0;

  /** @param prefix makes the ids of operations and the labels of reservations unique in the run. */
  constructor(role: string, prefix: string) {
    this.#role = role;
    this.#prefix = prefix;
  }

  /** Returns the step that launches a task on the volume, if one is needed. Report that task with `launched`. */
  launchStep({ resources }: Offer): Required<VolumeStep> | undefined {
    if (this.#user !== undefined || this.#attempts >= ATTEMPTS) return undefined;
    const existing = volumeIn(resources);
    if (existing !== undefined) return { operations: [], volume: existing };
    const free = unreservedOf(resources).find(({ name, scalar }) => name === "disk" && scalar!.value! >= VOLUME_MB);
    if (free === undefined) return undefined;
    const disk = reserved([{ ...free, scalar: { value: VOLUME_MB } }], { role: this.#role, labels: { [RESERVATION_LABEL]: this.#newId() } })[0]!;
    const volume = persistentVolume(disk, { id: VOLUME_ID, shared: true });
    return { operations: [reserveOperation([disk], { id: this.#newId() }), createVolumeOperation(volume, { id: this.#newId() })], volume };
  }

  launched(taskId: string, { agentId }: Offer): void {
    this.#user = { taskId, agentId: agentId?.value };
  }

  running(taskId: string, now: number): void {
    if (this.#user?.taskId === taskId) this.#user.runningSince ??= now;
  }

  ended(taskId: string): void {
    if (this.#user?.taskId === taskId) this.#user = undefined;
  }

  /** Returns a DESTROY once for each task, for an offer from the agent on which that task runs. */
  destroyOperation({ agentId, resources }: Offer, now: number): Offer_Operation | undefined {
    const user = this.#user;
    if (user?.runningSince === undefined || user.sentDestroy === true || now < user.runningSince + WRITE_MS) return undefined;
    const volume = volumeIn(resources);
    if (volume === undefined || user.agentId !== agentId?.value) return undefined;
    user.sentDestroy = true;
    this.#attempts += 1;
    return destroyVolumeOperation(volume, { id: this.#newId() });
  }

  #newId(): string {
    this.#serial += 1;
    return `${this.#prefix}.b${this.#serial}`;
  }
}

function volumeIn(resources: readonly Resource[]): Resource | undefined {
  return resources.find(({ disk }) => disk?.persistence?.id === VOLUME_ID);
}
