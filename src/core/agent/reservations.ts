/** The part of an agent's journaled state that offer operations make: reservations, volumes and recent operations (15.4). */
import { assert } from "../../util/base/assert.ts";
import type { OperationFinished, OperationJournal, OperationRecord } from "../../wire/gen/mesarch/v1/operations.ts";
import { OperationState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Checked } from "../model/checked.ts";
import { limits } from "../model/bounds/limits.ts";
import { conversionOf } from "../model/resources/conversions.ts";
import {
  operationBytes,
  readReservations,
  reservationsAfter,
  totalWith,
  withRecordedVolumes,
  writeReservations,
} from "../model/resources/reservations.ts";
import { Resources } from "../model/resources/resources.ts";
import { volumeKey, type VolumeSpec, volumeSpecOf } from "../model/volumes/volume-spec.ts";

export interface VolumeChanges {
  readonly create: readonly VolumeSpec[];
  readonly resize: readonly VolumeSpec[];
  readonly destroy: readonly VolumeSpec[];
}

/** An operation whose changes on disk may not have been made yet. */
export interface UnfinishedOperation {
  readonly record: OperationRecord;
  readonly changes: VolumeChanges;
  /** The `volumeKey` of each volume that it changes. */
  readonly volumes: ReadonlySet<string>;
  readonly disks: readonly string[];
  /** This process has asked for the changes. */
  isStarted: boolean;
}

export class AgentReservations {
  /** By uuid, oldest first. */
  readonly unfinished = new Map<string, UnfinishedOperation>();
  /** The newest finished operations by uuid. After a restore they show which operations were applied (15.5). */
  readonly #recent = new Map<string, OperationRecord>();
  readonly #configured: Resources;
  #recentBytes = 0;
  #version = 0;
  #reserved = Resources.none;
  #total: Checked<Resources> | undefined;

  /** `configured`: the resources that this process was started with. */
  constructor(configured: Resources) {
    this.#configured = configured;
  }

  get version(): number {
    return this.#version;
  }

  /** The dynamic reservations and volumes. */
  get reserved(): Resources {
    return this.#reserved;
  }

  /** Computed on demand, because older records of the journal need not fit the resources of this process. */
  get checkedTotal(): Checked<Resources> {
    return (this.#total ??= totalWith(this.#configured, this.#reserved));
  }

  /** Empty while the configured resources do not cover the reservations, so that no task is accepted. */
  get total(): Resources {
    const total = this.checkedTotal;
    return total.ok ? total.value : Resources.none;
  }

  /** The volumes that are complete on disk. */
  get readyVolumes(): VolumeSpec[] {
    return specsOf(this.#reserved).filter((volume) => !this.isChanging(volume));
  }

  /** An agent of an older release could take over without harm. */
  get isEmpty(): boolean {
    return this.#reserved.isEmpty && this.unfinished.size === 0;
  }

  isChanging(volume: VolumeSpec): boolean {
    const key = volumeKey(volume);
    return this.unfinished.values().some(({ volumes }) => volumes.has(key));
  }

  warningOf(uuid: string): string {
    return this.#recent.get(uuid)?.message ?? "";
  }

  /** Returns the reason if the operation cannot be applied. */
  errorOf(record: OperationRecord): string | undefined {
    const after = this.#after(record);
    return after.ok ? undefined : after.error;
  }

  apply(record: OperationRecord): void {
    const after = this.#after(record);
    assert(after.ok, () => `the journal holds operation ${record.uuid}, which cannot be applied`);
    this.#set(record.version, after.value);
    this.#track(record);
  }

  finish({ uuid, warning }: OperationFinished): void {
    const work = this.unfinished.get(uuid);
    assert(work !== undefined, () => `the journal finishes operation ${uuid}, which is not unfinished`);
    this.unfinished.delete(uuid);
    this.#remember({ ...work.record, message: warning });
  }

  /** The inverse of `snapshot`. */
  restore({ reservations, operations }: OperationJournal): void {
    const reserved = readReservations(reservations);
    assert(reserved.ok, "the journal holds invalid reservations");
    this.#set(reservations?.version ?? 0, reserved.value);
    for (const record of operations) {
      if (record.state === OperationState.OPERATION_PENDING) this.#track(record);
      else this.#remember(record);
    }
  }

  /** Undefined if there has never been an operation. */
  snapshot(): OperationJournal | undefined {
    if (this.#version === 0) return undefined;
    const operations = [...this.#recent.values(), ...this.unfinished.values().map(({ record }) => record)];
    return { reservations: writeReservations(this.#version, this.#reserved), operations };
  }

  /** The short form for a report without a list. */
  summary(): OperationJournal | undefined {
    return this.#version === 0 ? undefined : { reservations: writeReservations(this.#version, Resources.none), operations: [] };
  }

  #after({ info = {} }: OperationRecord): Checked<Resources> {
    const conversion = conversionOf(info);
    return conversion.ok ? reservationsAfter(this.#reserved, withRecordedVolumes(conversion.value, this.#reserved)) : conversion;
  }

  #set(version: number, reserved: Resources): void {
    this.#version = version;
    this.#reserved = reserved;
    this.#total = undefined;
  }

  #track(record: OperationRecord): void {
    const changes = volumeChangesOf(record);
    const all = [...changes.create, ...changes.resize, ...changes.destroy];
    if (all.length === 0) return this.#remember(record);
    this.unfinished.set(record.uuid, {
      record: { ...record, state: OperationState.OPERATION_PENDING },
      changes,
      volumes: new Set(all.map(volumeKey)),
      disks: [...new Set(all.map(({ disk }) => JSON.stringify(disk)))],
      isStarted: false,
    });
  }

  #remember(record: OperationRecord): void {
    this.#recent.set(record.uuid, { ...record, state: OperationState.OPERATION_FINISHED });
    this.#recentBytes += operationBytes(record.info);
    for (const [uuid, { info }] of this.#recent) {
      if (this.#recent.size <= limits.recentOperations && this.#recentBytes <= limits.recentOperationsBytes) break;
      this.#recent.delete(uuid);
      this.#recentBytes -= operationBytes(info);
    }
  }
}

function volumeChangesOf({ uuid, info = {} }: OperationRecord): VolumeChanges {
  const conversion = conversionOf(info);
  assert(conversion.ok, () => `the journal holds operation ${uuid}, which is invalid`);
  const [before, after] = [specsOf(conversion.value.consumed), specsOf(conversion.value.converted)];
  const [keysBefore, keysAfter] = [new Set(before.map(volumeKey)), new Set(after.map(volumeKey))];
  return {
    create: after.filter((volume) => !keysBefore.has(volumeKey(volume))),
    resize: after.filter((volume) => keysBefore.has(volumeKey(volume))),
    destroy: before.filter((volume) => !keysAfter.has(volumeKey(volume))),
  };
}

function specsOf(resources: Resources): VolumeSpec[] {
  return Resources.of(resources.volumes())
    .toMesos({ reservations: "refined" })
    .flatMap((resource) => volumeSpecOf(resource) ?? []);
}
