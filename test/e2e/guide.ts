/** Follows one page of the manual on a host: saves its example files, and runs its command lines. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/time/eventually.ts";

/** The examples name programs such as ./server, which the reader provides. Their stand-ins are in this directory of the host. */
export const PROGRAMS = "/root/programs";
const EXAMPLE_PROGRAM = /(?:\.|\/opt\/\w+)\/(server|database|simulate|manage\.py|report\.sh|extract|migrate|serve|work)\b/g;

const withoutComment = (line: string): string => line.replace(/ +# .*/, "").trim();
const withStandIns = (text: string): string => text.replaceAll(EXAMPLE_PROGRAM, `${PROGRAMS}/$1`);

export class Guide {
  #host;
  #name;
  #page;
  #lines;
  #handled = new Set();

  constructor(host, name: string) {
    this.#host = host;
    this.#name = name;
    this.#page = readFileSync(join(import.meta.dirname, "../../docs", name), "utf8");
    const prompts = this.#blocks("console").flatMap((block) => block.match(/(?<=^\$ ).*/gm) ?? []);
    this.#lines = [...this.#blocks("sh").flatMap((block) => block.trim().split("\n")), ...prompts].map(withoutComment);
  }

  #blocks(language: string): string[] {
    return Array.from(this.#page.matchAll(new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\``, "gm")), ([, text]) => text);
  }

  /** Saves the first YAML example that contains `marker` as `file`, after `edit` has changed its text. */
  save(file: string, marker: string, edit = (text: string): string => text): void {
    const example = this.#blocks("yaml").find((text) => text.includes(marker));
    assert.ok(example !== undefined, `${this.#name} has no example with ${marker}`);
    this.#host.write(`/root/${file}`, withStandIns(edit(example)));
  }

  /**
   * Runs a command that the page has in a block or in its text, and checks its exit code and its output, which it returns.
   * `values` replace the page's placeholders. With `soon`, the command is repeated until it has the expected result.
   */
  async run(line: string, expected: RegExp, { values = {}, code = 0, soon = false } = {}): Promise<string> {
    assert.ok(this.#lines.includes(line) || this.#page.includes(`\`${line}\``), `${this.#name} does not have the command ${line}`);
    this.#handled.add(line);
    const command = Object.entries(values).reduce((text, [placeholder, value]) => text.replace(placeholder, value), withStandIns(line));
    const attempt = async (): Promise<string> => {
      const result = await this.#host.run(`. ./exports; exec 2>&1\n${command}`);
      assert.ok(result.code === code && expected.test(result.out), `${command} exited with ${result.code}, expected ${expected}:\n${result.out}`);
      return result.out;
    };
    return soon ? eventually(command, attempt) : attempt();
  }

  /** The command lines in the page's blocks that have not run. */
  get remaining(): string[] {
    return [...new Set(this.#lines)].filter((line) => !this.#handled.has(line));
  }
}
