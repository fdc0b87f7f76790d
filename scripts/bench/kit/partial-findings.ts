/** Collects the findings of a long benchmark one by one, so that a failure or an interrupt loses none of them. */
import type { Findings, Line } from "./benchmark.ts";

export class PartialFindings {
  readonly #name: string;
  readonly #progress: (text: string) => void;
  readonly #lines: Line[] = [];
  readonly #report: Record<string, unknown> = {};

  constructor(name: string, progress: (text: string) => void) {
    this.#name = name;
    this.#progress = progress;
  }

  /** Shows the line immediately. `report` has its figures for the JSON report. */
  add(line: Line, report: Readonly<Record<string, unknown>>): void {
    this.#progress(`* ${line.name.trim()}: ${line.value}`);
    this.#lines.push(line);
    Object.assign(this.#report, report);
  }

  /** Runs the measurement, and returns what it has added, even if it fails. */
  async collect(conditions: readonly string[], measure: () => Promise<void>): Promise<Findings> {
    let failure: string | undefined;
    try {
      await measure();
    } catch (error) {
      failure = error instanceof Error ? error.message : String(error);
      this.#progress(`failed: ${error instanceof Error ? error.stack : failure}`);
    }
    return { report: { [this.#name]: this.#report }, lines: this.#lines, conditions, failure };
  }
}
