/** Writes to one directory again and again, and keeps the record from which its disk is judged (8.17). */
import { type DiskRecord, ERRORS_IN_A_ROW, failureOf, HANGS, isDiskError } from "../../core/agent/disk-verdict.ts";
import type { DiskProbe } from "../../core/interfaces/disk-probe.ts";
import type { Clock } from "../../util/async/clock.ts";

/** A write that has waited this long can explain the failure of a task's check. */
const STALL_SECONDS = 3;
const MAX_RECOVERY_SECONDS = 120;
const SECOND_MS = 1_000;

export class DiskCheck implements Disposable {
  readonly directory: string;
  readonly #probe: DiskProbe;
  readonly #clock: Clock;
  readonly #onChange: () => void;
  #record: DiskRecord;
  #failure: string | undefined;
  #writing: Promise<void> | undefined;
  #wroteAt = -Infinity;
  #stalledAt = -Infinity;
  #recoveryEndsAt = -Infinity;
  /** Whether the disk has counted as hung during the current write. */
  #hasHung = false;
  #completedWrites: number | undefined;
  #cancelTimer: () => void = () => {};

  constructor(directory: string, probe: DiskProbe, clock: Clock, onChange: () => void) {
    this.directory = directory;
    this.#probe = probe;
    this.#clock = clock;
    this.#onChange = onChange;
    this.#record = { waitedSeconds: 0, idleSeconds: 0, errors: [], hasWorked: false, isWorkDirectory: directory === probe.workDirectory };
  }

  /** Completes "the disk …". Undefined while it counts as working. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** The last time at which a write had been waiting for some seconds. */
  get stalledAt(): number {
    return this.#stalledAt;
  }

  /** After a hang, programs get as long again to work off their backlog. */
  get recoveryEndsAt(): number {
    return this.#recoveryEndsAt;
  }

  /** There is one write at a time, and at most one a second, so a disk that hangs holds one thread. Never rejects. */
  async write(): Promise<void> {
    if (this.#clock.now() - this.#wroteAt >= SECOND_MS) this.#writing ??= this.#writeOnce().finally(() => (this.#writing = undefined));
    await this.#writing;
  }

  [Symbol.dispose](): void {
    this.#cancelTimer();
  }

  async #writeOnce(): Promise<void> {
    this.#completedWrites = undefined;
    this.#hasHung = false;
    this.#countSecond(false);
    const code = await this.#probe.write(this.directory).then(
      () => undefined,
      (error: unknown) => (error as NodeJS.ErrnoException).code ?? "",
    );
    this.#cancelTimer();
    this.#wroteAt = this.#clock.now();
    if (this.#hasHung) this.#recoveryEndsAt = this.#wroteAt + Math.min(this.#record.waitedSeconds, MAX_RECOVERY_SECONDS) * SECOND_MS;
    const errors = code !== undefined && isDiskError(code) ? [...this.#record.errors, code].slice(-ERRORS_IN_A_ROW) : [];
    this.#update({ waitedSeconds: 0, idleSeconds: 0, errors, hasWorked: this.#record.hasWorked || code === undefined });
  }

  #countSecond(hadProgress: boolean): void {
    this.#cancelTimer = this.#clock.after(SECOND_MS, () => {
      const [before, now] = [this.#completedWrites, this.#probe.completedWrites(this.directory)];
      this.#completedWrites = now;
      const waitedSeconds = this.#record.waitedSeconds + 1;
      if (waitedSeconds >= STALL_SECONDS) this.#stalledAt = this.#clock.now();
      const hasProgress = before !== undefined && now !== before;
      // The kernel also counts the writes that time out, so a single second with progress does not end a hang.
      const isWorking = hasProgress && (hadProgress || this.#failure === undefined);
      this.#countSecond(hasProgress);
      this.#update({ waitedSeconds, idleSeconds: isWorking ? 0 : this.#record.idleSeconds + 1 });
      this.#hasHung ||= this.#failure === HANGS;
    });
  }

  #update(change: Partial<DiskRecord>): void {
    this.#record = { ...this.#record, ...change };
    const failure = failureOf(this.#record);
    if (failure === this.#failure) return;
    this.#failure = failure;
    this.#onChange();
  }
}
