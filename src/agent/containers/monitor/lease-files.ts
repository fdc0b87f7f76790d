/**
 * The agent's side of a lease (21.6). It is the file `lease` in the run's directory, with the line `<boot> <end> <end>`, which a
 * process beside the run's monitor reads: see `watch_lease` in monitor.sh. The end is in milliseconds since the boot.
 *
 * A renewal overwrites the line in place, so it needs no free space. A reader knows an incomplete write by its different ends.
 */
import { constants, readFileSync } from "node:fs";
import { join } from "node:path";
import type { LeaseWatchdog } from "../../../core/interfaces/lease-watchdog.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { bootId } from "../host/process-identity.ts";
import { readText, withLocalFile, writeForMonitor, writeOnce } from "./local-file.ts";

export class LeaseFiles implements LeaseWatchdog {
  readonly #directory: string;

  /** `directory` has the directories of the runs. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  now(): number {
    return Math.round(Number.parseFloat(readFileSync("/proc/uptime", "latin1")) * 1000);
  }

  async begin(runId: string, until: number): Promise<void> {
    await makeDirectory(join(this.#directory, runId), 0o700);
    await writeForMonitor(this.#pathOf(runId), lineOf(until));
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
      const [boot, until] = (await withLocalFile(this.#pathOf(runId), constants.O_RDONLY, readText)).split(" ");
      return boot === bootId() ? Number(until) : undefined;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  async #overwrite(runId: string, until: number): Promise<void> {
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
