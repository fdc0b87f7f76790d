/**
 * Run directories that are made in advance, with the pipes of their logs. Node cannot create a named pipe, and one `mkfifo` for a
 * whole batch costs little more than one for a single run.
 */
import { randomUUID } from "node:crypto";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";

/** The next agent removes directories with this prefix. */
export const SPARE_PREFIX = "spare-";

const BATCH = 32;
/** The number of starts before a batch is made: the first one, or the next after a failure. */
const STARTS_BEFORE_BATCH = 8;

/** The modes are those that `prepareLedger` and log-copier.sh would give. */
const MAKE_BATCH = `
mkdir -m 700 "$@" || { rmdir "$@"; exit 1; }
for name; do pipes="$pipes $name/stdout.pipe $name/stderr.pipe"; done
mkfifo -m 666 $pipes || { rm -f $pipes; rmdir "$@"; exit 1; }`;

export class SpareDirectories implements AsyncDisposable {
  readonly #parent: string;
  readonly #names: string[] = [];
  #startsUntilBatch = STARTS_BEFORE_BATCH;
  #refill: Promise<void> | undefined;

  /** @param parent contains the directories of the runs. */
  constructor(parent: string) {
    this.#parent = parent;
  }

  /** Moves a spare directory to `runDirectory`, unless none is left or the run already has files. Never rejects. */
  async moveTo(runDirectory: string): Promise<void> {
    const name = this.#names.pop();
    this.#startsUntilBatch -= 1;
    if (this.#startsUntilBatch <= 0 && this.#names.length < BATCH / 2) this.#refill ??= this.#makeBatch().finally(() => (this.#refill = undefined));
    if (name === undefined) return;
    await rename(join(this.#parent, name), runDirectory).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") this.#names.push(name);
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#startsUntilBatch = Infinity;
    await this.#refill;
  }

  async #makeBatch(): Promise<void> {
    const names = Array.from({ length: BATCH }, () => SPARE_PREFIX + randomUUID());
    try {
      await runProgram("/bin/sh", ["-c", MAKE_BATCH, "sh", ...names], { cwd: this.#parent, timeoutMs: TOOL_TIMEOUT_MS });
      this.#names.push(...names);
    } catch {
      // Monitors make their own pipes meanwhile, and a full disk is reported by the start that it fails.
      this.#startsUntilBatch = Math.max(this.#startsUntilBatch, STARTS_BEFORE_BATCH);
    }
  }
}
