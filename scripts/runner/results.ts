/** Collects the test results of one job from AVA's TAP output, and prints failures and skips as they arrive. */
import { isAllowed, reasonOf, type Skip, SKIP_LOG, SKIP_TITLE, summarizeSkips } from "./skips.ts";

/** Test logs, and the report of a timeout. The other comments are passed hooks and AVA's totals, which count a late skip as passed. */
const DETAIL = /^#\s\s|^# \d+ tests? remaining in /;
const LOGGED_SKIP = new RegExp(`^#\\s+${SKIP_LOG}(.+)`);
/** Limits each failure when it is repeated in the summary. */
const FAILURE_MAX_LINES = 40;
/** A failed job prints this many of its last lines of output. */
const OUTPUT_MAX_LINES = 1_000;

export interface ResultOptions {
  /** Precedes each title. AVA names the file only if it runs several. */
  readonly prefix?: string;
  /** If it is given, a skip that is not on this list is a failure. */
  readonly allowedSkips?: string | undefined;
  /** Also prints the titles and logs of passed tests, and all that tests write. Otherwise only a failed job shows its logs and output. */
  readonly showsTitles?: boolean | undefined;
}

export interface Failure {
  readonly title: string;
  readonly lines: string[];
}

export class Results {
  readonly skips: Skip[] = [];
  readonly failures: Failure[] = [];
  passed = 0;
  readonly #print: (line: string) => void;
  readonly #options: ResultOptions;
  readonly #output: string[] = [];
  #isFailing = false;
  /** The title of the latest test if it passed. Its log follows, and may turn it into a skip. */
  #lastPassed: string | undefined;
  /** If AVA itself fails, as it does at a timeout, only this title shows where a shared process was. */
  #lastEnded: string | undefined;

  constructor(print: (line: string) => void, options: ResultOptions = {}) {
    this.#print = print;
    this.#options = options;
  }

  add(line: string): void {
    const [, not, ownTitle, skip] = /^(not )?ok \d+ - (.*?)( # SKIP)?$/.exec(line) ?? [];
    if (ownTitle === undefined) return this.#addDetail(line);
    const title = (this.#options.prefix ?? "") + ownTitle.replace(/^test › /, "");
    this.#isFailing = not !== undefined;
    this.#lastEnded = title;
    this.#lastPassed = undefined;
    if (this.#isFailing) {
      this.#fail(title);
    } else if (skip !== undefined) {
      const [start, missing] = title.split(SKIP_TITLE);
      this.#skip({ title: start!, missing });
    } else {
      this.passed += 1;
      this.#lastPassed = title;
      if (this.#options.showsTitles === true) this.#print(`  ok  ${title}`);
    }
  }

  /** Takes a line that a test has logged or written. */
  addOutput(line: string): void {
    if (this.#options.showsTitles === true) this.#print(line);
    else if (this.#output.push(line) > OUTPUT_MAX_LINES) this.#output.shift();
  }

  /** Call it when AVA has exited. */
  finish(exitCode: number): void {
    const { prefix = "" } = this.#options;
    if (this.failures.length + this.passed + this.skips.length === 0) this.#fail(`${prefix}no test was found`);
    if (this.failures.length === 0 && exitCode !== 0) this.#fail(`${prefix}AVA exited with code ${exitCode} after the test "${this.#lastEnded}"`);
    const [first] = this.failures;
    if (first !== undefined && this.#output.length > 0) this.#print([`# the output of the job with "${first.title}":`, ...this.#output].join("\n"));
  }

  #addDetail(line: string): void {
    const missing = LOGGED_SKIP.exec(line)?.[1];
    if (missing !== undefined && this.#lastPassed !== undefined) {
      this.passed -= 1;
      this.#skip({ title: this.#lastPassed, missing });
      this.#lastPassed = undefined;
    } else if (line.startsWith("#")) {
      if (DETAIL.test(line)) this.addOutput(line);
    } else if (this.#isFailing && line.startsWith(" ")) {
      this.#print(line);
      this.failures.at(-1)!.lines.push(line);
    }
  }

  #skip(skip: Skip): void {
    const { allowedSkips } = this.#options;
    const text = `${skip.title} — ${reasonOf(skip)}`;
    if (allowedSkips !== undefined && !isAllowed(skip, allowedSkips)) return this.#fail(`${text} (skipped, but not on the list of allowed skips)`);
    this.skips.push(skip);
    this.#print(`  SKIPPED  ${text}`);
  }

  #fail(title: string): void {
    this.failures.push({ title, lines: [`  FAILED  ${title}`] });
    this.#print(`  FAILED  ${title}`);
  }
}

/** Lists the skips and repeats each failure, because often only the end of a long log is retained. */
export function summarize(all: readonly Results[]): string[] {
  const failures = all.flatMap(({ failures }) => failures).flatMap(({ lines }) => lines.slice(0, FAILURE_MAX_LINES));
  return [...summarizeSkips(all.flatMap(({ skips }) => skips)), ...failures];
}

/** The machine-readable last line of a run. */
export function totals(all: readonly Results[]): string {
  const sum = (count: (results: Results) => number): number => all.reduce((total, results) => total + count(results), 0);
  const skipped = sum(({ skips }) => skips.length);
  return `${sum(({ passed }) => passed)} passed, ${sum(({ failures }) => failures.length)} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`;
}

/** Returns what precedes the titles of a file's tests, such as "core › master › accept › ". */
export function titlePrefix(file: string): string {
  return `${file.replace(/^test\/|\.test\.ts$/g, "").replaceAll("/", " › ")} › `;
}
