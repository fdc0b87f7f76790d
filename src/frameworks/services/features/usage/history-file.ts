/** Keeps the histories in a file. A failure loses only history, so it is logged, and nothing rejects. */
import { createReadStream } from "node:fs";
import { dirname } from "node:path";
import { makeDirectory } from "../../../../util/files/make-directory.ts";
import { replaceFile } from "../../../../util/files/replace-file.ts";
import type { Log } from "../../../common/framework.ts";
import type { History } from "./history.ts";
import { mergeHistories, writeHistories } from "./history-lines.ts";

export class HistoryFile {
  readonly #path: string;
  readonly #log: Pick<Log, "warn">;
  #isFailing = false;

  constructor(path: string, log: Pick<Log, "warn">) {
    this.#path = path;
    this.#log = log;
  }

  async load(histories: Map<string, History>, now: number): Promise<void> {
    const warn = (fields: object): void => this.#log.warn("the saved usage history cannot be read completely", { path: this.#path, ...fields });
    try {
      const { damaged } = await mergeHistories(histories, createReadStream(this.#path), { now, isNewer: false });
      if (damaged > 0) warn({ damagedLines: damaged });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") warn({ error });
    }
  }

  async save(histories: ReadonlyMap<string, History>, now: number): Promise<void> {
    if (histories.size === 0) return;
    try {
      await makeDirectory(dirname(this.#path), 0o700);
      await replaceFile(this.#path, writeHistories(histories, 0, now), { mode: 0o600, isDurable: true });
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#log.warn("the usage history cannot be saved", { path: this.#path, error });
      this.#isFailing = true;
    }
  }
}
