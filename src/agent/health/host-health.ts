/**
 * Finds out whether this agent can do its job (8.17). Its pongs carry the result, so telling the leader needs no disk.
 *
 * Every task needs the work directory, so the failure of its disk is a fault of the host. Any other disk concerns only the tasks that have
 * volumes on it. A task's `roots` name those disks.
 */
import { resolve } from "node:path";
import type { DiskProbe } from "../../core/interfaces/disk-probe.ts";
import { ROOT_VOLUMES } from "../../core/model/volumes/disk-report.ts";
import { repeat } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { FailedVolumeDisk, HostFault } from "../../wire/gen/mesarch/v1/agents.ts";
import { DiskCheck } from "./disk-check.ts";

const INTERVAL_MS = 3_000;
/** After a stall of shared storage, all hosts are back before one of them could be given the replacements for the others. */
const PROBATION_MS = 10_000;

export interface HostHealthOptions {
  readonly probe: DiskProbe;
  /** The roots of the disks for volumes. */
  readonly roots: Iterable<string>;
  /** Returns why the host cannot start tasks, although its disks work (8.21). */
  readonly launchObstacle?: (() => string | undefined) | undefined;
  readonly clock: Clock;
  readonly onChange: (fault: HostFault | undefined) => void;
  readonly onVolumeDiskChange: (directory: string, failure: string | undefined) => void;
}

export interface JournalStall {
  /** The system's code for the cause. Undefined for a shortage, such as a full disk. */
  readonly errorCode: string | undefined;
}

export class HostHealth {
  readonly #options: HostHealthOptions;
  readonly #workDisk: DiskCheck;
  /** By root. */
  readonly #volumeDisks = new Map<string, DiskCheck>();
  #journalStall: JournalStall | undefined;
  #probationEndsAt = -Infinity;
  #fault: HostFault | undefined;

  constructor(options: HostHealthOptions) {
    const { probe, roots, clock, onVolumeDiskChange } = options;
    this.#options = options;
    this.#workDisk = new DiskCheck(probe.workDirectory, probe, clock, () => this.#review());
    for (const root of roots) {
      const directory = resolve(probe.workDirectory, root === ROOT_VOLUMES ? "volumes" : root);
      const check: DiskCheck = new DiskCheck(directory, probe, clock, () => onVolumeDiskChange(directory, check.failure));
      this.#volumeDisks.set(root, check);
    }
  }

  get fault(): HostFault | undefined {
    return this.#fault;
  }

  get failedVolumeDisks(): FailedVolumeDisk[] {
    return [...this.#volumeDisks].flatMap(([root, { directory, failure }]) => (failure === undefined ? [] : [{ root, directory, failure }]));
  }

  /** Describes a failed disk that a task needs, if there is one. */
  diskFailureFor(roots: readonly string[]): string | undefined {
    const failed = this.#checksOf(roots).find(({ failure }) => failure !== undefined);
    if (failed !== undefined) return `the disk of ${failed.directory} ${failed.failure}`;
    const code = this.#journalStall?.errorCode;
    return code && `the journal on the disk of ${this.#workDisk.directory} cannot be written (${code})`;
  }

  /** Whether a task may still be working off what has piled up while one of its disks hung. */
  isRecovering(roots: readonly string[]): boolean {
    return this.#checksOf(roots).some(({ recoveryEndsAt }) => this.#options.clock.now() < recoveryEndsAt);
  }

  /** Resolves when the signal has fired, without waiting for a disk. */
  async run(signal: AbortSignal): Promise<void> {
    await repeat(signal, this.#options.clock, async () => {
      for (const check of [this.#workDisk, ...this.#volumeDisks.values()]) void check.write();
      this.#review();
      return INTERVAL_MS;
    });
    for (const check of [this.#workDisk, ...this.#volumeDisks.values()]) check[Symbol.dispose]();
  }

  setJournalStall(stall: JournalStall | undefined): void {
    this.#journalStall = stall;
    this.#review();
  }

  /** Waits until each disk of a task has answered, and returns whether one of them has stalled since that time. */
  async hasStalledSince(time: number, roots: readonly string[]): Promise<boolean> {
    const checks = this.#checksOf(roots);
    await Promise.all(checks.map((check) => check.write()));
    return checks.some(({ stalledAt }) => stalledAt >= time);
  }

  #checksOf(roots: readonly string[]): DiskCheck[] {
    return [this.#workDisk, ...roots.flatMap((root) => this.#volumeDisks.get(root) ?? [])];
  }

  #review(): void {
    const { clock, onChange } = this.#options;
    const failure = this.diskFailureFor([]);
    if (failure === undefined && this.#fault?.isDiskFailed === true) this.#probationEndsAt = clock.now() + PROBATION_MS;
    const fault = failure === undefined ? this.#impairment() : { cause: failure, isDiskFailed: true };
    if (fault?.cause === this.#fault?.cause) return;
    this.#fault = fault;
    onChange(fault);
  }

  /** An impaired host gets no new tasks, but keeps those that it has. */
  #impairment(): HostFault | undefined {
    if (this.#options.clock.now() < this.#probationEndsAt) return { cause: "its disk has only just begun to work again", isDiskFailed: false };
    const cause = this.#options.launchObstacle?.() ?? this.#journalObstacle();
    return cause === undefined ? undefined : { cause, isDiskFailed: false };
  }

  /** Without its journal an agent cannot even refuse a launch, so the task would wait for as long as the stall lasts. */
  #journalObstacle(): string | undefined {
    if (this.#journalStall === undefined) return undefined;
    return `its agent cannot write its journal: check the free space in ${this.#options.probe.workDirectory}`;
  }
}
