import { readdir } from "node:fs/promises";
import { removeTree } from "../../../util/files/remove-tree.ts";
import type { DiskLimits } from "../../../core/interfaces/disk-limits.ts";
import { runDiskScript } from "./disk-tools.ts";

export interface LimitersOptions {
  /** A directory reserved for the limiter's state of each run, on the same disk as the sandboxes. */
  readonly directory: string;
  /** Returns the absolute path of a run's sandbox, which may not exist. */
  readonly sandbox: (runId: string) => string;
  readonly onProblem: (problem: unknown) => void;
}

/**
 * One mechanism for enforcing disk limits. `limit` is called for a new sandbox, which is empty or missing, or again for a sandbox that
 * the limiter already manages. The other operations are called only for sandboxes that it manages.
 */
export interface DiskLimiter extends Omit<DiskLimits, "usedBytes"> {
  /** Describes the mechanism to operators. */
  readonly how: string;
  /** Describes what the mechanism does not limit. */
  readonly except: string;
  /** How many sandboxes of finished tasks may be retained, because each uses host resources. Unlimited if absent. */
  readonly maxKept?: number;
  has(runId: string): boolean;
  /** Absent if a sandbox takes only the space of its files. */
  usedBytes?(runId: string): Promise<number>;
}

export interface HostDiskLimitsOptions extends Pick<LimitersOptions, "sandbox"> {
  /** All mechanisms that limit sandboxes on this host. */
  readonly limiters: readonly DiskLimiter[];
  /** The mechanism for new sandboxes. By default their usage is only measured. */
  readonly chosen?: DiskLimiter | undefined;
  /** Bytes that a sandbox may take beyond its limit. */
  readonly spareBytes: number;
}

/** Each sandbox keeps the mechanism that it was created with, even if the agent's configuration changes. */
export class HostDiskLimits implements DiskLimits {
  readonly chosen: DiskLimiter | undefined;
  readonly #options: HostDiskLimitsOptions;

  constructor(options: HostDiskLimitsOptions) {
    this.chosen = options.chosen;
    this.#options = options;
  }

  async limit(runId: string, bytes: number): Promise<void> {
    const { spareBytes, sandbox } = this.#options;
    const limiter = this.#limiterOf(runId) ?? this.chosen;
    if (limiter === undefined || (!limiter.has(runId) && !(await isEmpty(sandbox(runId))))) return;
    await limiter.limit(runId, bytes + spareBytes);
  }

  async empty(runId: string): Promise<void> {
    const limiter = this.#limiterOf(runId);
    await (limiter === undefined ? removeTree(this.#options.sandbox(runId)) : limiter.empty(runId));
  }

  async ended(runId: string): Promise<void> {
    await this.#limiterOf(runId)?.ended(runId);
  }

  async usedBytes(runId: string): Promise<number> {
    return (this.#limiterOf(runId)?.usedBytes?.(runId) ?? bytesBelow(this.#options.sandbox(runId))).catch(() => 0);
  }

  async remove(runId: string): Promise<void> {
    const limiter = this.#limiterOf(runId);
    await (limiter === undefined ? removeTree(this.#options.sandbox(runId)) : limiter.remove(runId));
  }

  #limiterOf(runId: string): DiskLimiter | undefined {
    return this.#options.limiters.find((limiter) => limiter.has(runId));
  }
}

async function bytesBelow(directory: string): Promise<number> {
  return 1024 * (Number.parseInt(await runDiskScript('du -s -k -x "$directory" 2> /dev/null || :', { directory })) || 0);
}

/** A missing directory counts as empty. */
async function isEmpty(directory: string): Promise<boolean> {
  return readdir(directory).then(
    (names) => names.length === 0,
    (error: NodeJS.ErrnoException) => error.code === "ENOENT",
  );
}
