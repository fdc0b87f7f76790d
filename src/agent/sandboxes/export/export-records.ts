/**
 * Stores how far the output of each run has been exported, and with which attributes. A record outlives its task's entry in the journal.
 *
 *     <directory>/<run id>     JSON; out of the task's reach, and removed when all output of the ended run has been exported
 *
 * A record is replaced atomically, but is not synced. After a power cut, an older or empty one only makes lines arrive again.
 */
import { readdir, readFile, unlink } from "node:fs/promises";
import { join } from "node:path";
import { isLaunchId } from "../../../core/model/ids.ts";
import type { OutputSource } from "../../../core/interfaces/task-logs.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import type { Rotations } from "./log-files.ts";

export type Stream = "stdout" | "stderr";

export interface ExportRecord extends OutputSource {
  /** The collector has the output before these offsets. An absent one stands for the oldest output that is still on disk. */
  readonly positions: Partial<Record<Stream, number>>;
  /** These two are absent from the records of 0.8.0. */
  readonly rotations?: Partial<Record<Stream, Rotations>>;
  readonly strikes?: Partial<Record<Stream, number>>;
}

export class ExportRecords {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** A damaged record is returned as undefined. Temporary files of a crashed agent are removed. Never rejects. */
  async readAll(): Promise<Map<string, ExportRecord | undefined>> {
    const records = new Map<string, ExportRecord | undefined>();
    for (const name of await readdir(this.#directory).catch(() => [])) {
      if (isLaunchId(name)) records.set(name, await this.#read(name).catch(() => undefined));
      else await this.remove(name);
    }
    return records;
  }

  /** Rejects with a system error. */
  async write(runId: string, record: ExportRecord): Promise<void> {
    const write = (): Promise<void> => replaceFile(join(this.#directory, runId), JSON.stringify(record));
    await write().catch(() => makeDirectory(this.#directory, 0o700).then(write));
  }

  /** Never rejects. */
  async remove(runId: string): Promise<void> {
    await unlink(join(this.#directory, runId)).catch(() => {});
  }

  async #read(runId: string): Promise<ExportRecord | undefined> {
    const record = JSON.parse(await readFile(join(this.#directory, runId), "utf8")) as Partial<ExportRecord>;
    return record.attributes === undefined || record.positions === undefined ? undefined : (record as ExportRecord);
  }
}
