/** Collects test results from AVA's TAP output, and prints them as they arrive. */
import { isAllowed, reasonOf, type Skip, SKIP_LOG, SKIP_TITLE, summarizeSkips } from "./skips.ts";

/** The prefix that AVA adds to a title and that is not part of the test file's own name. */
const PREFIX = /^(scripts › runner › )?together(-\d)? › |^test › /;
/** TAP reports a passed hook as a comment. Test logs are comments too, but indented. */
const PASSED_HOOK = /^# \S.* › /;
/** AVA's own totals count a test that skips itself as passed. */
const TOTALS = /^# (tests|pass|skip|fail) \d+$/;
const LOGGED_SKIP = new RegExp(`^#\\s+${SKIP_LOG}(.+)`);
/** Limits each failure when it is repeated in the summary. */
const FAILURE_MAX_LINES = 40;

export class Results {
  readonly #print: (line: string) => void;
  readonly #allowedSkips: string | undefined;
  readonly #skips: Skip[] = [];
  /** The output lines of each failure, starting with its title. */
  readonly #failures: string[][] = [];
  #passed = 0;
  #isFailing = false;
  /** The title of the latest test if it passed. Its log follows, and may turn it into a skip. */
  #lastPassed: string | undefined;

  /** With `allowedSkips`, a skip that is not on that list is a failure. */
  constructor(print: (line: string) => void, allowedSkips?: string) {
    this.#print = print;
    this.#allowedSkips = allowedSkips;
  }

  get hasFailed(): boolean {
    return this.#failures.length > 0;
  }

  /** The machine-readable last line of a run. */
  get totals(): string {
    const skipped = this.#skips.length > 0 ? `, ${this.#skips.length} skipped` : "";
    return `${this.#passed} passed, ${this.#failures.length} failed${skipped}`;
  }

  add(line: string): void {
    const [, not, whole, skip] = /^(not )?ok \d+ - (.*?)( # SKIP)?$/.exec(line) ?? [];
    if (whole === undefined) return this.#addDetail(line);
    const title = whole.replace(PREFIX, "");
    this.#isFailing = not !== undefined;
    this.#lastPassed = undefined;
    if (this.#isFailing) {
      this.#fail(title);
    } else if (skip !== undefined) {
      const [start, missing] = title.split(SKIP_TITLE);
      this.#skip({ title: start!, missing });
    } else {
      this.#passed += 1;
      this.#lastPassed = title;
      this.#print(`  ok  ${title}`);
    }
  }

  /** Lists the skips and repeats each failure, because often only the end of a long log is retained. */
  finish(exitCode: number): void {
    for (const line of summarizeSkips(this.#skips)) this.#print(line);
    for (const failure of this.#failures) this.#print(failure.slice(0, FAILURE_MAX_LINES).join("\n"));
    if (this.hasFailed) return;
    if (this.#passed + this.#skips.length === 0) this.#fail("no test was found");
    else if (exitCode !== 0) this.#fail(`AVA exited with code ${exitCode}`);
  }

  #addDetail(line: string): void {
    const missing = LOGGED_SKIP.exec(line)?.[1];
    if (missing !== undefined && this.#lastPassed !== undefined) {
      this.#passed -= 1;
      this.#skip({ title: this.#lastPassed, missing });
      this.#lastPassed = undefined;
    } else if (line.startsWith("#")) {
      if (!PASSED_HOOK.test(line) && !TOTALS.test(line)) this.#print(line);
    } else if (this.#isFailing) {
      this.#print(line);
      this.#failures.at(-1)!.push(line);
    }
  }

  #skip(skip: Skip): void {
    const text = `${skip.title} — ${reasonOf(skip)}`;
    if (this.#allowedSkips !== undefined && !isAllowed(skip, this.#allowedSkips)) {
      return this.#fail(`${text} (skipped, but not on the list of allowed skips)`);
    }
    this.#skips.push(skip);
    this.#print(`  SKIPPED  ${text}`);
  }

  #fail(title: string): void {
    this.#failures.push([`  FAILED  ${title}`]);
    this.#print(`  FAILED  ${title}`);
  }
}
