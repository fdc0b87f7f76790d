/**
 * Regular expressions of others, in the syntax of RE2. All ways through a pattern are followed at once, so a text costs at
 * most its length times the pattern's size. JavaScript's own try them in turn, and can be made to try for ever.
 */
import type { CharSet } from "./char-sets.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { limits } from "../limits.ts";
import { type Edge, type Syntax, PatternError, parsePattern } from "./pattern-syntax.ts";

export interface Pattern {
  /** Whether it matches the whole text. One that is longer than `limits.matchedText` matches nothing. */
  matches(text: string): boolean;
  /** Comparisons that a character may take. */
  readonly size: number;
}

/** A place in a pattern. What follows is reached by a character of `set`, else where `edge` holds, else at once. */
class Place {
  readonly next: Place[];
  readonly set: CharSet | undefined;
  readonly edge: Edge | undefined;
  /** The turn in which it was reached last. */
  turn = 0;

  constructor(next: Place[], set?: CharSet, edge?: Edge) {
    this.next = next;
    this.set = set;
    this.edge = edge;
  }
}

export function readPattern(text: string): Checked<Pattern> {
  try {
    if (text.length > limits.patternText) throw new PatternError("it is too complex");
    return accept(new Places(parsePattern(text)));
  } catch (error) {
    if (error instanceof PatternError) return refuse(error.message);
    throw error;
  }
}

class Places implements Pattern {
  readonly #end = new Place([]);
  readonly #start: Place;
  #size = 0;
  #turn = 0;

  constructor(syntax: Syntax) {
    this.#start = this.#before(this.#end, syntax);
  }

  get size(): number {
    return this.#size;
  }

  matches(text: string): boolean {
    if (text.length > limits.matchedText) return false;
    let places = [this.#start];
    let before = -1;
    for (const char of text) {
      const code = char.codePointAt(0)!;
      const reached: Place[] = [];
      for (const { set, next } of this.#waiting(places, before, code)) if (set!.has(code)) reached.push(next[0]!);
      if (reached.length === 0) return false;
      places = reached;
      before = code;
    }
    this.#waiting(places, before, -1);
    return this.#end.turn === this.#turn;
  }

  /** The places that wait for a character, from these on. */
  #waiting(places: Place[], before: number, after: number): Place[] {
    const turn = ++this.#turn;
    const waiting: Place[] = [];
    // Grows while it is gone through.
    for (const place of places) {
      if (place.turn === turn) continue;
      place.turn = turn;
      if (place.set !== undefined) waiting.push(place);
      else if (place.edge === undefined || place.edge(before, after)) for (const next of place.next) if (next.turn !== turn) places.push(next);
    }
    return waiting;
  }

  /** Where this part begins, if `next` follows it. */
  #before(next: Place, syntax: Syntax): Place {
    this.#count(syntax.kind === "char" ? syntax.set.size : 1);
    switch (syntax.kind) {
      case "char":
        return new Place([next], syntax.set);
      case "edge":
        return new Place([next], undefined, syntax.edge);
      case "all":
        return syntax.parts.reduceRight((then, part) => this.#before(then, part), next);
      case "any":
        return new Place(syntax.parts.map((part) => this.#before(next, part)));
      case "repeat":
        return this.#repeated(next, syntax);
    }
  }

  #repeated(next: Place, { part, least, most }: Extract<Syntax, { kind: "repeat" }>): Place {
    let begin = next;
    if (most === Infinity) {
      begin = new Place([next]);
      begin.next.push(this.#before(begin, part));
    } else {
      for (let i = least; i < most; i++) begin = new Place([next, this.#before(begin, part)]);
    }
    for (let i = 0; i < least; i++) begin = this.#before(begin, part);
    return begin;
  }

  #count(comparisons: number): void {
    this.#size += comparisons;
    if (this.#size > limits.patternSize) throw new PatternError("it is too complex");
  }
}
