import { printable } from "../../util/base/printable.ts";

/** Longer paths are truncated at the start, because the innermost segments are the most useful. */
const PATH_LENGTH = 200;
/** Bounds one path segment, since the sender chooses map keys. */
const SEGMENT_LENGTH = 40;

/** The input is not valid JSON, or does not match the message type: `accept.offer_ids[0].value: a required field is missing`. */
export class JsonError extends Error {
  readonly #problem: string;
  #path = "";

  constructor(problem: string) {
    super(problem);
    this.name = "JsonError";
    this.#problem = problem;
  }

  /** Prepends the enclosing field name, map key or list index to the error's path. */
  within(segment: string | number): this {
    if (this.#path.length > PATH_LENGTH) return this;
    const inner = this.#path === "" || this.#path.startsWith("[") ? this.#path : `.${this.#path}`;
    this.#path = `${typeof segment === "number" ? `[${segment}]` : printable(segment.slice(0, SEGMENT_LENGTH))}${inner}`;
    this.message = `${this.#path}: ${this.#problem}`;
    return this;
  }
}

/** Prepends a path segment if the caught value is a `JsonError`. Returns any other value unchanged. */
export function within(error: unknown, segment: string | number): unknown {
  return error instanceof JsonError ? error.within(segment) : error;
}
