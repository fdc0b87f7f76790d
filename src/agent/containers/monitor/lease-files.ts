/**
 * The agent's side of a lease (21.6). It is the file `lease` in the run's directory, with the line `<boot> <end> <end>`, which a
 * process beside the run's monitor reads: see `watch_lease` in monitor.sh. The end is in milliseconds since the boot.
 *
 * If possible, that file is a link to one in memory, so that a disk which hangs neither ends the lease nor prolongs it.
 *
 * A renewal overwrites the line in place, so it needs no free space. A reader knows an incomplete write by its different ends.
 */
import { constants, readFileSync, writeFileSync } from "node:fs";
import { access, readdir, rename, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import type { LeaseWatchdog } from "../../../core/interfaces/lease-watchdog.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { bootId } from "../host/process-identity.ts";
import { readText, withLocalFile, writeForMonitor, writeOnce } from "./local-file.ts";

export class LeaseFiles implements LeaseWatchdog {
  readonly #directory: string;
  readonly #memory: string | undefined;

  /** `directory` has the directories of the runs. `memory` is a directory in memory that only this agent uses. */
  constructor(directory: string, memory?: string) {
    this.#directory = directory;
    this.#memory = memory;
  }

  now(): number {
    return Math.round(Number.parseFloat(readFileSync("/proc/uptime", "latin1")) * 1000);
  }

  async begin(runId: string, until: number): Promise<void> {
    await makeDirectory(join(this.#directory, runId), 0o700);
    if (!(await this.#beginInMemory(runId, until))) await writeForMonitor(this.#pathOf(runId), lineOf(until));
  }

  async renew(runId: string, until: number): Promise<boolean> {
    const before = await this.endOf(runId);
    if (before === undefined || this.now() >= before) return false;
    if (until <= before) return true;
    await this.#overwrite(runId, until);
    if (this.now() < before) return true;
    // The write came too late, so the watchdog may be killing the run.
    await this.#overwrite(runId, before);
    return false;
  }

  async endOf(runId: string): Promise<number | undefined> {
    try {
      const line = this.#readInMemory(runId) ?? (await withLocalFile(this.#pathOf(runId), constants.O_RDONLY, readText));
      const [boot, until] = line.split(" ");
      return boot === bootId() ? Number(until) : undefined;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Returns false if there is no such directory or no room in it. */
  async #beginInMemory(runId: string, until: number): Promise<boolean> {
    if (this.#memory === undefined) return false;
    const file = join(this.#memory, runId);
    try {
      await makeDirectory(this.#memory, 0o700);
      await this.#forgetRemovedRuns(this.#memory);
      await writeForMonitor(file, lineOf(until));
    } catch {
      await rm(file, { force: true }).catch(() => {});
      return false;
    }
    // The link is replaced atomically, because a run without one would have no watchdog.
    const temporary = `${this.#pathOf(runId)}.new`;
    await rm(temporary, { force: true });
    await symlink(file, temporary);
    await rename(temporary, this.#pathOf(runId));
    return true;
  }

  async #forgetRemovedRuns(memory: string): Promise<void> {
    for (const runId of await readdir(memory)) {
      const code = await access(join(this.#directory, runId)).catch((error: unknown) => (error as NodeJS.ErrnoException).code);
      if (code === "ENOENT" && !runId.includes(".")) await rm(join(memory, runId), { force: true });
    }
  }

  /** Calls on the file in memory are blocking, because a disk that hangs may hold every thread of the pool. */
  #readInMemory(runId: string): string | undefined {
    try {
      return this.#memory && readFileSync(join(this.#memory, runId), "latin1");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  async #overwrite(runId: string, until: number): Promise<void> {
    if (this.#readInMemory(runId) !== undefined) return writeFileSync(join(this.#memory!, runId), lineOf(until), { flag: "r+" });
    await withLocalFile(this.#pathOf(runId), constants.O_WRONLY, (descriptor) => writeOnce(descriptor, lineOf(until)));
  }

  #pathOf(runId: string): string {
    return join(this.#directory, runId, "lease");
  }
}

/** A shorter line leaves the rest of the earlier one, which readers ignore. */
function lineOf(until: number): string {
  return `${bootId()} ${Math.floor(until)} ${Math.floor(until)}\n`;
}
