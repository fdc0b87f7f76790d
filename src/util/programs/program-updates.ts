/**
 * Finds out whether a running daemon's program, or one of its shared libraries, has been replaced on disk, as by a package upgrade.
 *
 * It records the files before the daemon starts, and compares them later. It does not read /proc/PID/maps, which is closed to an
 * ordinary user once a process has changed its credentials, and it compares no time with the clock, which may have been set since.
 */
import { readFile, stat, writeFile } from "node:fs/promises";
import { runProgram, TOOL_TIMEOUT_MS } from "./run-program.ts";

/** An upgrade replaces its files one by one, so a change counts only after they have stayed the same for this long. */
export const SETTLE_MS = 30_000;
/** A change that has not led to a successful start is reported again after this time. */
export const REPEAT_MS = 10 * 60_000;

const MISSING = "missing";

export interface ProgramUpdatesOptions {
  /** Keeps the record for the next run of this process. Its directory must exist by the time of a start. */
  readonly recordFile: string;
  /** The arguments with which the program prints its version and exits with status 0. */
  readonly versionArgs: readonly string[];
  /** A monotonic time in milliseconds. */
  readonly now: () => number;
}

/** The identity of each file, by path. */
type Identities = Readonly<Record<string, string>>;

/** Calls must not overlap. */
export class ProgramUpdates {
  readonly #options: ProgramUpdatesOptions;
  #running: Identities | undefined;
  #change: { readonly key: string; reportAt: number } | undefined;

  constructor(options: ProgramUpdatesOptions) {
    this.#options = options;
  }

  /** Wrap every start of the daemon in this. If `start` rejects, the previous record stays. */
  async recordStart<T>(program: string, start: () => Promise<T>): Promise<T> {
    const libraries = await this.#libraries(program).catch(() => []);
    const identities = await identify([program, ...libraries]);
    const result = await start();
    this.#running = identities;
    // An outdated or damaged record only causes one needless restart, so a full disk must not fail this start.
    await writeFile(this.#options.recordFile, JSON.stringify(identities)).catch(() => {});
    return result;
  }

  /**
   * Returns the replaced files when the daemon should be restarted, and otherwise none. A call normally costs one `stat` for each file.
   * A daemon without a record, as an earlier release leaves it, counts as outdated. Rejects, with a reason for `failureReason`, if
   * the new program does not run. Both a result and a rejection are repeated only after `REPEAT_MS`, or after another change.
   */
  async replacedFiles(program: string): Promise<string[]> {
    const running = (this.#running ??= await this.#readRecord());
    const current = await identify(new Set([program, ...Object.keys(running)]));
    const replaced = Object.keys(current).filter((path) => current[path] !== running[path]);
    if (replaced.length === 0) {
      this.#change = undefined;
      return [];
    }
    const now = this.#options.now();
    const key = JSON.stringify(current);
    if (this.#change?.key !== key) this.#change = { key, reportAt: now + SETTLE_MS };
    if (now < this.#change.reportAt) return [];
    this.#change.reportAt = now + REPEAT_MS;
    await runProgram(program, this.#options.versionArgs, { timeoutMs: TOOL_TIMEOUT_MS });
    return replaced;
  }

  async #readRecord(): Promise<Identities> {
    try {
      return { ...(JSON.parse(await readFile(this.#options.recordFile, "utf8")) as Identities) };
    } catch {
      return {};
    }
  }

  /** The trace of glibc's loader also covers a program behind a wrapper script. Privileged programs and musl print none, but have ldd. */
  async #libraries(program: string): Promise<string[]> {
    const timeoutMs = TOOL_TIMEOUT_MS;
    const { stderr } = await runProgram(program, this.#options.versionArgs, { timeoutMs, env: { LD_DEBUG: "files" } });
    const traced = paths(stderr, /\t(?:calling init|initialize program): (\/.*)$/gm);
    if (traced.length > 0) return traced;
    const { stdout } = await runProgram("ldd", [program], { timeoutMs });
    return paths(stdout, /^\t(?:\S+ => )?(\/.*) \(0x\w+\)$/gm);
  }
}

function paths(output: string, pattern: RegExp): string[] {
  return Array.from(output.matchAll(pattern), ([, path]) => path!);
}

/** It follows symbolic links, so a link that now points to another version counts too. */
async function identify(files: Iterable<string>): Promise<Identities> {
  const identities: Record<string, string> = {};
  for (const path of files) {
    const status = await stat(path, { bigint: true }).catch(() => undefined);
    identities[path] = status === undefined ? MISSING : `${status.ino} ${status.size} ${status.mtimeNs}`;
  }
  return identities;
}
