/** A client program in another language, which prints the events that it receives to standard output. */
import { createInterface } from "node:readline";
import type { ExecutionContext } from "ava";
import { LocalProcess } from "../../src/cli/dev/local-process.ts";
import { Collector } from "../support/collector.ts";

export class ClientProgram extends LocalProcess {
  readonly #lines = new Collector<string>();
  readonly #name: string;
  #read = 0;

  /** The program is killed when the test ends, and its output is printed if the test fails. */
  constructor(t: ExecutionContext, command: readonly string[], env: Readonly<Record<string, string>> = {}) {
    super();
    this.#name = command.find((arg) => /\/frameworks\//.test(arg)) ?? command[0]!;
    const child = this.spawn({ command, env: { ...process.env, ...env } });
    const errors: string[] = [];
    createInterface(child.stdout!).on("line", this.#lines.add);
    createInterface(child.stderr!).on("line", (line) => errors.push(line));
    t.teardown(async () => {
      await this.end("SIGKILL");
      if (!t.passed) console.error([`--- ${this.#name}`, ...this.#lines.items, ...errors.slice(-100)].join("\n"));
    });
  }

  /** Resolves with the first line that has this prefix and follows the previously matched line. */
  async waitForLine(prefix: string): Promise<string> {
    const find = (lines: readonly string[]): number => lines.findIndex((line, i) => i >= this.#read && line.startsWith(prefix));
    await this.#lines.until(`"${prefix}" from ${this.#name}`, (lines) => find(lines) >= 0, 60_000);
    const found = find(this.#lines.items);
    this.#read = found + 1;
    return this.#lines.items[found]!;
  }
}
