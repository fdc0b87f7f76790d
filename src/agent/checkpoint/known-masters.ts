/** The masters that an agent was told of by others, one address a line. Nothing depends on them: what is lost is learned again. */
import { readFile } from "node:fs/promises";
import { replaceFile } from "../../util/files/replace-file.ts";
import type { KnownMasters } from "../../core/interfaces/master-links.ts";

/** Far above what is written. */
const BYTES_MAX = 64 * 1024;

export class MastersFile implements KnownMasters {
  readonly addresses: readonly string[];
  readonly #path: string;
  readonly #onProblem: (error: unknown) => void;
  /** To be written next, while another is written. */
  #next: readonly string[] | undefined;
  #writing: Promise<void> | undefined;

  private constructor(path: string, addresses: readonly string[], onProblem: (error: unknown) => void) {
    this.#path = path;
    this.addresses = addresses;
    this.#onProblem = onProblem;
  }

  static async open(path: string, onProblem: (error: unknown) => void): Promise<MastersFile> {
    const text = await readFile(path, "utf8").catch(() => "");
    const lines = text.length > BYTES_MAX ? [] : text.split("\n").map((line) => line.trim());
    return new MastersFile(path, lines.filter((line) => line !== ""), onProblem);
  }

  keep(addresses: readonly string[]): void {
    this.#next = addresses;
    this.#writing ??= this.#write();
  }

  /** Resolves when all that was to be kept is written, or could not be. */
  get written(): Promise<void> | undefined {
    return this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#next !== undefined) {
      const text = this.#next.map((address) => `${address}\n`).join("");
      this.#next = undefined;
      try {
        await replaceFile(this.#path, text);
      } catch (error) {
        this.#onProblem(error);
      }
    }
    this.#writing = undefined;
  }
}
