/** An agent's revocations on disk, so that they apply after a restart even if no master can be reached. The file is replaced as a whole. */
import { readFile } from "node:fs/promises";
import { backgroundClock, type Clock } from "../../util/async/clock.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { afterUpdateKeeping } from "../../core/model/access/recalled-revocations.ts";
import { afterUpdate, type Revocations } from "../../core/model/access/revocations.ts";
import type { RevocationStore } from "../../core/interfaces/revocations.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { RevocationUpdate } from "../../wire/gen/mesarch/v1/credentials.ts";

const NONE: Revocations = { version: { clusterId: "", generation: 0, tokenGeneration: 0, stamp: 0 }, since: 0, entries: [] };
const RETRY_MS = 10_000;

export class RevocationsFile implements RevocationStore {
  readonly #path: string;
  readonly #log: Pick<Logger, "warn">;
  readonly #clock: Clock;
  #current: Revocations;
  #stored: Revocations;
  #writing: Promise<void> = Promise.resolve();
  #isFailing = false;

  private constructor(path: string, stored: Revocations, log: Pick<Logger, "warn">, clock: Clock) {
    this.#path = path;
    this.#current = this.#stored = stored;
    this.#log = log;
    this.#clock = clock;
  }

  /** A file that cannot be read counts as empty, so the first master sends the whole list. */
  static async open(path: string, log: Pick<Logger, "warn">, clock: Clock = backgroundClock): Promise<RevocationsFile> {
    let stored = NONE;
    try {
      stored = afterUpdate(NONE, RevocationUpdate.decode(await readFile(path)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        log.warn("cannot read the stored revocations; none apply until a master is reached", { path, error });
    }
    return new RevocationsFile(path, stored, log, clock);
  }

  get current(): Revocations {
    return this.#current;
  }

  /** Resolves when the updates so far are stored, or the attempt has failed. */
  get written(): Promise<void> {
    return this.#writing;
  }

  apply(update: RevocationUpdate): void {
    const before = this.#current;
    this.#current = afterUpdateKeeping(before, update);
    if (this.#current !== before && !this.#isFailing) this.#store();
  }

  #store(): void {
    this.#writing = this.#writing.then(() => this.#write());
  }

  async #write(): Promise<void> {
    const revocations = this.#current;
    if (revocations === this.#stored) return;
    try {
      await replaceFile(this.#path, RevocationUpdate.encode(revocations).finish(), { mode: 0o600, isDurable: true });
      this.#stored = revocations;
      this.#isFailing = false;
      if (revocations !== this.#current) this.#store();
    } catch (error) {
      if (!this.#isFailing) this.#log.warn("cannot store the revocations for the next start; retrying", { path: this.#path, error });
      this.#isFailing = true;
      this.#clock.after(RETRY_MS, () => this.#store());
    }
  }
}
