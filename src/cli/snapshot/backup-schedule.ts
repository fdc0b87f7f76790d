/** Saves and copies a master's backups when they are due, and reports their state. */
import { join } from "node:path";
import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { backoffMs } from "../../util/base/backoff.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { formatDuration } from "../../util/base/units.ts";
import { userEnvironment } from "../../util/programs/environment.ts";
import { ProgramError, runProgram } from "../../util/programs/run-program.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { BackupStatus } from "../../wire/gen/mesarch/v1/backup.ts";
import { type BackupConfig, copyScript } from "../config/backup-options.ts";
import { BackupDirectory, type SnapshotSource } from "./backup-directory.ts";
import { type BackupFile, clusterTag } from "./retention.ts";

/** Also the delay of the first backup, during which a new cluster creates its CA. */
const CHECK_MS = 10_000;
const MAX_RETRY_MS = 600_000;
/** A backup may be this late before it is reported, which covers restarts and short outages of etcd. */
const GRACE_MS = 900_000;
const MIN_COPY_TIMEOUT_MS = 60_000;
const MAX_COPY_TIMEOUT_MS = 3_600_000;
/** The text is part of every heartbeat between masters. */
const MAX_PROBLEM_LENGTH = 500;
/**
 * The command comes in a variable, because every user of the host can read arguments. Its output goes to the standard error, which
 * may have any length.
 */
const RUN_COPY = 'exec >&2; eval "unset BACKUP_COPY; $BACKUP_COPY"';

export interface ScheduleOptions {
  readonly config: BackupConfig & { readonly name: string; readonly backupDir: string };
  readonly source: SnapshotSource;
  readonly log: Pick<Logger, "info" | "warn">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

interface Failure {
  readonly problem: string;
  /** An outage of etcd has its own warnings, so the status shows it only once the backup is overdue. */
  readonly isOutage?: boolean;
  readonly retries: number;
  /** On the monotonic clock. */
  readonly retryAt: number;
}

export class BackupSchedule {
  readonly #options: ScheduleOptions;
  readonly #directory: BackupDirectory;
  readonly #script: string | undefined;
  #newest: BackupFile | undefined;
  /** False after a restart, which may have interrupted the copy. */
  #isCopied = false;
  #isSaving = false;
  /** On the monotonic clock. */
  #dueAt: number;
  #saveFailure: Failure | undefined;
  #copyFailure: Failure | undefined;

  constructor(options: ScheduleOptions) {
    const { config, clock } = options;
    this.#options = options;
    this.#directory = new BackupDirectory(config.backupDir, config.name, clock);
    this.#script = copyScript(config);
    this.#dueAt = clock.now();
  }

  get isSaving(): boolean {
    return this.#isSaving;
  }

  status(): BackupStatus {
    const { config, clock } = this.#options;
    const cause = this.#saveFailure === undefined ? "" : `: ${this.#saveFailure.problem}`;
    const overdue = clock.now() - this.#dueAt > GRACE_MS ? `a backup is more than ${formatDuration(GRACE_MS)} overdue${cause}` : undefined;
    const unsaved = this.#saveFailure?.isOutage === true ? undefined : this.#saveFailure?.problem;
    const problem = unsaved ?? this.#copyFailure?.problem ?? overdue;
    const state = problem !== undefined ? "failing" : this.#newest === undefined ? "pending" : "ok";
    return { master: config.name, state, savedAtMs: this.#newest?.savedAtMs, copies: this.#script !== undefined, problem };
  }

  /** Resolves when the signal aborts. `clusterId` returns an empty string until the master has read etcd. */
  async run(clusterId: () => string): Promise<void> {
    const { config, clock, signal } = this.#options;
    await this.resume();
    while (!signal.aborted) {
      await delay(Math.min(CHECK_MS, config.backupInterval), signal, clock).catch(() => {});
      if (!signal.aborted && clusterId() !== "") await this.check(clusterId());
    }
  }

  /** Continues the schedule of the previous process, so that frequent restarts neither delay backups nor displace the older ones. */
  async resume(): Promise<void> {
    const { config, clock } = this.#options;
    // The first save reports a directory that cannot be read.
    const newest = (await this.#directory.list().catch(() => [])).at(-1);
    if (newest === undefined || newest.savedAtMs > clock.wall()) return;
    this.#newest = newest;
    this.#dueAt = clock.now() + Math.max(0, newest.savedAtMs + config.backupInterval - clock.wall());
  }

  /** Does whatever is due. It never rejects. */
  async check(clusterId: string): Promise<void> {
    const now = this.#options.clock.now();
    const isDue = now >= this.#dueAt || this.#newest?.cluster !== clusterTag(clusterId);
    if (isDue && now >= (this.#saveFailure?.retryAt ?? now)) await this.#save(clusterId);
    if (!this.#isCopied && now >= (this.#copyFailure?.retryAt ?? now)) await this.#copy();
  }

  async #save(clusterId: string): Promise<void> {
    const { config, source, clock, log, signal } = this.#options;
    const startedAt = clock.now();
    this.#isSaving = true;
    try {
      this.#newest = await this.#directory.add(source, clusterId, config.backupKeep);
      this.#dueAt = startedAt + config.backupInterval;
      this.#isCopied = false;
      this.#saveFailure = undefined;
      log.info("a backup was saved and verified", { path: join(this.#directory.path, this.#newest.name), bytes: this.#newest.bytes });
    } catch (error) {
      if (signal.aborted) return;
      const problem = error instanceof MesarchError ? error.message : `${this.#directory.path} cannot be written: ${fileTrouble(error)}`;
      const isOutage = error instanceof MesarchError && error.code === "unavailable";
      this.#saveFailure = { ...this.#nextFailure(this.#saveFailure, problem), isOutage };
      log.warn(`a backup failed: ${problem}`);
    } finally {
      this.#isSaving = false;
    }
  }

  async #copy(): Promise<void> {
    if (this.#script === undefined || this.#newest === undefined) return;
    const { clock, log, signal } = this.#options;
    const path = join(this.#directory.path, this.#newest.name);
    // The limit keeps a hanging command from delaying the next backup by more than a minute.
    const timeoutMs = Math.max(MIN_COPY_TIMEOUT_MS, Math.min(MAX_COPY_TIMEOUT_MS, Math.round(this.#dueAt - clock.now())));
    try {
      const env = { ...userEnvironment(), BACKUP_COPY: this.#script };
      await runProgram("/bin/sh", ["-c", RUN_COPY, "backup-copy", path], { timeoutMs, env, signal, clock });
      this.#isCopied = true;
      this.#copyFailure = undefined;
      log.info("a backup was copied", { path });
    } catch (error) {
      if (signal.aborted) return;
      // Every user can read the status, and the command's output may contain credentials.
      const outcome = error instanceof ProgramError && error.failure === "timeout" ? "did not finish in time" : "failed";
      this.#copyFailure = this.#nextFailure(this.#copyFailure, `the copy command ${outcome}; see that master's log`);
      log.warn(`a backup was not copied: ${(error as Error).message}`, { path });
    }
  }

  #nextFailure(previous: Failure | undefined, problem: string): Failure {
    const { config, clock } = this.#options;
    const retries = previous === undefined ? 0 : previous.retries + 1;
    const pauseMs = backoffMs(retries, CHECK_MS, Math.min(MAX_RETRY_MS, config.backupInterval));
    return { problem: problem.slice(0, MAX_PROBLEM_LENGTH), retries, retryAt: clock.now() + pauseMs };
  }
}
