/** Remembers which steps have passed on a commit, so that an interrupted release check can continue. */
import { spawnSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Step } from "./steps.ts";

export const PASSED_STEPS_FILE = ".tools/passed-release-steps";

export class PassedSteps {
  /** It is undefined if the checkout has changes. A result then proves nothing about a commit, so none is remembered or reused. */
  readonly commit: string | undefined;
  readonly #checkout: string;
  readonly #file: string;

  constructor(checkout: string) {
    this.#checkout = checkout;
    this.#file = join(checkout, PASSED_STEPS_FILE);
    this.commit = cleanCommit(checkout);
  }

  has(step: Step): boolean {
    return this.commit !== undefined && existsSync(this.#file) && readFileSync(this.#file, "utf8").split("\n").includes(this.#lineOf(step));
  }

  /** Does nothing if the checkout has changed since the check began. */
  add(step: Step): void {
    if (this.commit === undefined || cleanCommit(this.#checkout) !== this.commit) return;
    mkdirSync(dirname(this.#file), { recursive: true });
    appendFileSync(this.#file, `${this.#lineOf(step)}\n`);
  }

  /** The line has the whole command, so that a run with fewer seeds or bugs does not count as the full one. */
  #lineOf({ command }: Step): string {
    return `${this.commit} ${command.join(" ")}`;
  }
}

function cleanCommit(checkout: string): string | undefined {
  const git = (...args: string[]): string | undefined => {
    const { status, stdout } = spawnSync("git", args, { cwd: checkout, encoding: "utf8" });
    return status === 0 ? stdout.trim() : undefined;
  };
  return git("status", "--porcelain") === "" ? git("rev-parse", "HEAD") : undefined;
}
