/**
 * An agent's disk. A write takes time, and until it is done a crash may keep it, lose it, or keep the first part of it.
 */
import { type Epoch, NO_EPOCH } from "../../../src/util/base/epoch.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import type { Checkpoint } from "../../../src/core/interfaces/checkpoint.ts";
import type { DiskProbe } from "../../../src/core/interfaces/disk-probe.ts";
import type { VolumeSpec } from "../../../src/core/model/volumes/volume-spec.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import type { PastProcess } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { JournalRecord } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import type { BatchMark } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import type { Chance } from "./chance.ts";
import type { SimProcess, VirtualTime } from "./virtual-time.ts";

export type DiskFailure = "hung" | "EIO" | "EROFS";

/** The root of a host's PATH disk. */
export const SECOND_DISK = "/second";

/** The disks of one host. `work` has the work directory, with the volumes of the ROOT disk. */
export class SimDisks {
  readonly work: SimDisk;
  readonly second: SimDisk;

  constructor(work: SimDisk) {
    this.work = work;
    this.second = new SimDisk(work.time, work.chance, work.syncMs);
  }

  of(volume: VolumeSpec | undefined): SimDisk {
    return volume?.disk.type === "PATH" ? this.second : this.work;
  }

  probe(process: SimProcess): DiskProbe {
    // The real probe skips a further directory on the disk of the work directory too.
    const disks = new Map([["/work", this.work], [SECOND_DISK, this.second]]);
    return { workDirectory: "/work", write: async (directory) => disks.get(directory)?.writeBlock(process), completedWrites: () => undefined };
  }
}

export class SimDisk {
  readonly time: VirtualTime;
  readonly chance: Chance;
  readonly syncMs: number;
  journal: Uint8Array[] = [];
  epoch: Epoch = NO_EPOCH;
  starts = 0;
  history: PastProcess[] = [];
  /** Takes no more of a journal than it has; epochs have their room. */
  full = false;
  /** Extra time of every write, in milliseconds. */
  slowMs = 0;
  /** Set while no write succeeds. */
  failure: DiskFailure | undefined;
  readonly #waiting: (() => void)[] = [];
  /** Called as soon as something is durable, before its writer knows. */
  onWritten: () => void = () => {};

  constructor(time: VirtualTime, chance: Chance, syncMs: number) {
    this.time = time;
    this.chance = chance;
    this.syncMs = syncMs;
  }

  /** Names the newest batch that anything in the journal rests on (9.6). */
  get actedOn(): BatchMark | undefined {
    return this.journal.map((bytes) => JournalRecord.decode(bytes).actedOn).findLast((mark) => mark !== undefined);
  }

  repair(): void {
    this.failure = undefined;
    for (const work of this.#waiting.splice(0)) this.whenWorking(work);
  }

  /** For work that hangs with the disk, or is repeated until the disk takes it. */
  whenWorking(work: () => void): void {
    if (this.failure === undefined) work();
    else this.#waiting.push(work);
  }

  after(ms: number, work: () => void): void {
    this.time.after(ms + this.slowMs, () => this.whenWorking(work));
  }

  /** Ends a write after its time, and after a hang. `end` gets the error if the write has failed. */
  write(ms: number, end: (error?: Error) => void): void {
    this.time.after(ms + this.slowMs, () => {
      if (this.failure === undefined || this.failure === "hung") return this.whenWorking(end);
      end(Object.assign(new Error(this.failure), { code: this.failure, syscall: "write" }));
    });
  }

  writeBlock(process: SimProcess): Promise<void> {
    return new Promise((resolve, reject) => this.write(this.syncMs, (error) => process.deliver(() => (error === undefined ? resolve() : reject(error)))));
  }

  /** Everything on it is deleted. */
  clear(): void {
    this.journal = [];
    this.epoch = NO_EPOCH;
    this.starts = 0;
    this.history = [];
  }

  open(process: SimProcess, onAppended: JournalReader): SimCheckpoint {
    this.starts += 1;
    return new SimCheckpoint(this, process, onAppended);
  }
}

/** Hears what the journal holds as soon as it does, whether or not its writer lives to know. */
type JournalReader = (records: readonly JournalRecord[]) => void;

class SimCheckpoint implements Checkpoint {
  readonly starts: number;
  readonly epoch: Epoch;
  readonly records: readonly JournalRecord[];
  readonly #disk: SimDisk;
  readonly #process: SimProcess;
  readonly #onAppended: JournalReader;
  #appendable = false;

  constructor(disk: SimDisk, process: SimProcess, onAppended: JournalReader) {
    this.#disk = disk;
    this.#process = process;
    this.#onAppended = onAppended;
    this.starts = disk.starts;
    this.epoch = disk.epoch;
    this.records = disk.journal.map((bytes) => JournalRecord.decode(bytes));
  }

  get appendable(): boolean {
    return this.#appendable;
  }

  get wantsRewrite(): boolean {
    return !this.#appendable;
  }

  async append(records: readonly JournalRecord[]): Promise<void> {
    const disk = this.#disk;
    const bytes = records.map((record) => encoded(JournalRecord, record));
    const keep = (count: number): void => {
      disk.journal = [...disk.journal, ...bytes.slice(0, count)];
      this.#onAppended(records.slice(0, count));
    };
    await this.#write(
      () => keep(bytes.length),
      // The records share one checksum, so a crash leaves all of them or none (8.3).
      () => keep(disk.chance.integer(0, 1) * bytes.length),
      () => {
        if (!this.#appendable) throw new MesarchError("exhausted", "the journal is not to be trusted");
        if (disk.full) {
          this.#appendable = false;
          throw new MesarchError("exhausted", "no space left on the device");
        }
      },
    );
  }

  async rewrite(records: readonly JournalRecord[]): Promise<void> {
    const disk = this.#disk;
    const bytes = records.map((record) => encoded(JournalRecord, record));
    const replace = (): void => {
      disk.journal = bytes;
      this.#onAppended(records);
    };
    await this.#write(
      replace,
      () => disk.chance.happens(0.5) && replace(),
      () => {
        if (disk.full) throw new MesarchError("exhausted", "no space left on the device");
      },
    );
    this.#appendable = true;
  }

  async storeEpoch(epoch: Epoch): Promise<void> {
    const value = { generation: epoch.generation, revision: epoch.revision };
    const store = (): void => void (this.#disk.epoch = value);
    await this.#write(store, () => this.#disk.chance.happens(0.5) && store(), () => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  /** `done` when it is durable; `crashed` instead if the process dies before. A dead process hears nothing. */
  #write(done: () => unknown, crashed: () => unknown, check: () => void): Promise<void> {
    const { chance, syncMs } = this.#disk;
    return new Promise((resolve, reject) => {
      let over = false;
      const forget = this.#process.onDeath(() => {
        if (!over) crashed();
        over = true;
      });
      this.#disk.write(chance.tailed(syncMs), (failure) => {
        forget();
        if (over) return;
        over = true;
        try {
          if (failure !== undefined) throw failure;
          check();
          done();
          this.#disk.onWritten();
          this.#process.deliver(resolve);
        } catch (error) {
          if (failure !== undefined) this.#appendable = false;
          this.#process.deliver(() => reject(error as Error));
        }
      });
    });
  }
}
