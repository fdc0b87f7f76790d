/** Finds out whether this agent can do its job (8.17). Its pongs carry the result, so telling the leader needs no disk. */
import type { DiskProbe } from "../../core/interfaces/disk-probe.ts";
import { repeat } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { HostFault } from "../../wire/gen/mesarch/v1/agents.ts";
import { DiskCheck } from "./disk-check.ts";

const INTERVAL_MS = 3_000;
/** After a stall of shared storage, all hosts are back before one of them could be given the replacements for the others. */
const PROBATION_MS = 10_000;
const NAMED_DISKS = 3;

export interface HostHealthOptions {
  readonly probe: DiskProbe;
  /** The directories of further disks that have volumes. */
  readonly directories: () => Iterable<string>;
  /** Returns why the host cannot start tasks, although its disks work (8.21). */
  readonly launchObstacle?: (() => string | undefined) | undefined;
  readonly clock: Clock;
  readonly onChange: (fault: HostFault | undefined) => void;
}

export interface JournalStall {
  /** The system's code for the cause. Undefined for a shortage, such as a full disk. */
  readonly errorCode: string | undefined;
}

export class HostHealth {
  readonly #options: HostHealthOptions;
  /** By directory. */
  readonly #checks = new Map<string, DiskCheck>();
  #journalStall: JournalStall | undefined;
  #probationEndsAt = -Infinity;
  #fault: HostFault | undefined;

  constructor(options: HostHealthOptions) {
    this.#options = options;
  }

  get fault(): HostFault | undefined {
    return this.#fault;
  }

  get hasFailedDisk(): boolean {
    return this.#fault?.isDiskFailed === true;
  }

  /** Whether programs may still be working off what has piled up while a disk hung. */
  get isRecovering(): boolean {
    return this.#checks.values().some(({ recoveryEndsAt }) => this.#options.clock.now() < recoveryEndsAt);
  }

  /** Resolves when the signal has fired, without waiting for a disk. */
  async run(signal: AbortSignal): Promise<void> {
    await repeat(signal, this.#options.clock, async () => {
      this.#followDirectories();
      for (const check of this.#checks.values()) void check.write();
      this.#review();
      return INTERVAL_MS;
    });
    for (const check of this.#checks.values()) check[Symbol.dispose]();
    this.#checks.clear();
  }

  setJournalStall(stall: JournalStall | undefined): void {
    this.#journalStall = stall;
    this.#review();
  }

  /** Waits until each disk has answered, and returns whether one of them has stalled since that time. */
  async hasStalledSince(time: number): Promise<boolean> {
    const checks = [...this.#checks.values()];
    await Promise.all(checks.map((check) => check.write()));
    return checks.some(({ stalledAt }) => stalledAt >= time);
  }

  #followDirectories(): void {
    const { probe, directories, clock } = this.#options;
    const wanted = new Set([probe.workDirectory, ...directories()]);
    for (const [directory, check] of this.#checks) {
      if (wanted.delete(directory)) continue;
      check[Symbol.dispose]();
      this.#checks.delete(directory);
    }
    for (const directory of wanted) this.#checks.set(directory, new DiskCheck(directory, probe, clock, () => this.#review()));
  }

  #review(): void {
    const { clock, onChange } = this.#options;
    const failure = this.#diskFailure();
    if (failure === undefined && this.hasFailedDisk) this.#probationEndsAt = clock.now() + PROBATION_MS;
    const fault = failure === undefined ? this.#impairment() : { cause: failure, isDiskFailed: true };
    if (fault?.cause === this.#fault?.cause) return;
    this.#fault = fault;
    onChange(fault);
  }

  #diskFailure(): string | undefined {
    const failed = this.#checks.values().filter(({ failure }) => failure !== undefined);
    const causes = [...failed.take(NAMED_DISKS)].map(({ directory, failure }) => `the disk of ${directory} ${failure}`);
    if (causes.length > 0) return causes.join("; ");
    const code = this.#journalStall?.errorCode;
    return code && `the journal on the disk of ${this.#options.probe.workDirectory} cannot be written (${code})`;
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
