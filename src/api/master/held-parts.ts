import { limits } from "../../core/model/bounds/limits.ts";
import type { HeldPart, HeldTask, Report } from "../../wire/gen/mesarch/v1/agents.ts";

/** Puts the list of an agent that came in parts (9.3) together again. */
export class HeldParts {
  readonly #onGrowth: (bytes: number) => void;
  #held: HeldTask[] = [];
  #bytes = 0;

  /** `onGrowth`: called with each change of `size`. */
  constructor(onGrowth: (bytes: number) => void = () => {}) {
    this.#onGrowth = onGrowth;
  }

  /** About what came so far takes in memory: as was said, and at least so much for each task. */
  get size(): number {
    return sizeOf(this.#bytes, this.#held.length);
  }

  /** False when `size` would exceed `limits.reportBytes`, whereupon the list is worth nothing. */
  add({ held }: HeldPart, bytes: number): boolean {
    const before = this.size;
    if (sizeOf(this.#bytes + bytes, this.#held.length + held.length) > limits.reportBytes) return false;
    this.#bytes += bytes;
    for (const task of held) this.#held.push(task);
    this.#onGrowth(this.size - before);
    return true;
  }

  /** The report that the parts came before, with all of the list; the next one starts over. */
  complete(report: Report): Report {
    const held = this.#held;
    this.clear();
    return held.length === 0 ? report : { ...report, held: [...held, ...report.held] };
  }

  clear(): void {
    this.#onGrowth(-this.size);
    this.#held = [];
    this.#bytes = 0;
  }
}

function sizeOf(bytes: number, tasks: number): number {
  return Math.max(bytes, tasks * limits.heldTaskBytes);
}
