import { readdir } from "node:fs/promises";
import { removeTree } from "../../files/remove-tree.ts";
import type { DiskLimits } from "../../ports/disk-limits.ts";
import { useTools } from "./disk-tools.ts";

export interface LimitersOptions {
  /** Where it keeps what it knows of each run; nothing else lies there. On the disk of the sandboxes. */
  readonly directory: string;
  /** Absolute path of the sandbox of a run, there or not. */
  readonly sandbox: (runId: string) => string;
  readonly onProblem: (problem: unknown) => void;
}

/** One way to do it. `limit` is asked for a new sandbox, which is empty or missing, or again for one that it has; the others for those only. */
export interface DiskLimiter extends Omit<DiskLimits, "usedBytes"> {
  /** A clause for those who look after the host. */
  readonly how: string;
  /** What it does not hold to anything. */
  readonly except: string;
  /** Of sandboxes whose tasks have ended, as each costs the host something. Absent: any number. */
  readonly maxKept?: number;
  has(runId: string): boolean;
  /** Absent if a sandbox takes only the space of its files. */
  usedBytes?(runId: string): Promise<number>;
}

export interface HostDiskLimitsOptions extends Pick<LimitersOptions, "sandbox"> {
  /** All ways in which sandboxes of this host are held to their limits. */
  readonly limiters: readonly DiskLimiter[];
  /** That of new ones. Default: they are only counted. */
  readonly chosen?: DiskLimiter | undefined;
  /** Bytes that a sandbox may take beyond its limit. */
  readonly spareBytes: number;
}

/** Each sandbox stays with the way it began with, whatever an agent is told later. */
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
  return 1024 * (Number.parseInt(await useTools('du -s -k -x "$directory" 2> /dev/null || :', { directory })) || 0);
}

/** Or missing. */
async function isEmpty(directory: string): Promise<boolean> {
  return readdir(directory).then(
    (names) => names.length === 0,
    (error: NodeJS.ErrnoException) => error.code === "ENOENT",
  );
}
