/** Records each step that has passed, with a digest of its command and its files. The record is committed, so every clone has it. */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Step } from "./steps.ts";

export const PASSED_STEPS_FILE = "scripts/release/passed.tsv";
/** The check itself writes these. */
export const OUTPUTS: readonly string[] = [PASSED_STEPS_FILE, "test/times.tsv"];

export class PassedSteps {
  readonly #checkout: string;
  readonly #file: string;

  constructor(checkout: string) {
    this.#checkout = checkout;
    this.#file = join(checkout, PASSED_STEPS_FILE);
  }

  /** It is undefined if the step's files have uncommitted changes. A result is then neither recorded nor reused. */
  digestOf({ command, paths }: Step): string | undefined {
    if (paths === undefined) return undefined;
    const git = (...args: string[]): string | undefined => {
      const pathspecs = [...paths, ...OUTPUTS.map((file) => `:!${file}`)];
      const { status, stdout } = spawnSync("git", [...args, "--", ...pathspecs], { cwd: this.#checkout, encoding: "utf8", maxBuffer: 2 ** 26 });
      return status === 0 ? stdout : undefined;
    };
    const files = git("status", "--porcelain") === "" ? git("ls-files", "--stage") : undefined;
    // With the command, a run with fewer seeds or bugs does not count as the full one.
    return files === undefined ? undefined : hash("sha256", `${command.join(" ")}\n${files}`).slice(0, 16);
  }

  has(step: Step): boolean {
    return this.#lines().includes(`${step.name}\t${this.digestOf(step)}`);
  }

  /** Does nothing if the step's files have changed since it began. */
  add(step: Step, digestAtStart: string | undefined): void {
    if (digestAtStart === undefined || this.digestOf(step) !== digestAtStart) return;
    const others = this.#lines().filter((line) => !line.startsWith(`${step.name}\t`));
    writeFileSync(this.#file, `${[...others, `${step.name}\t${digestAtStart}`].sort().join("\n")}\n`);
  }

  #lines(): string[] {
    return existsSync(this.#file) ? readFileSync(this.#file, "utf8").split("\n").filter(Boolean) : [];
  }
}
