/**
 * Matches untrusted regular expressions in RE2 syntax by simulating a Thompson NFA, so a match costs at most the string's length times
 * the pattern's size. JavaScript's own engine backtracks, and a hostile pattern can make it take exponential time.
 */
import type { CharSet } from "./char-sets.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { limits } from "../bounds/limits.ts";
import { type Assertion, type Syntax, PatternError, parsePattern } from "./pattern-syntax.ts";

export interface Pattern {
  /**
   * Whether the pattern matches the whole string. A string longer than `limits.matchedText` never matches.
   *
   * @param onWork receives the number of comparisons for each character.
   */
  matches(text: string, onWork?: (comparisons: number) => void): boolean;
  /** The maximum number of comparisons per character. */
  readonly size: number;
}

/** An NFA state. Its transitions consume a character of `set` if there is one, or require `edge`, or are epsilon transitions. */
class State {
  readonly next: State[];
  readonly set: CharSet | undefined;
  readonly edge: Assertion | undefined;
  /** The last step in which this state was visited. */
  turn = 0;

  constructor(next: State[], set?: CharSet, edge?: Assertion) {
    this.next = next;
    this.set = set;
    this.edge = edge;
  }
}

export function readPattern(text: string): Checked<Pattern> {
  try {
    if (text.length > limits.patternText) throw new PatternError("it is too complex");
    return accept(new Nfa(parsePattern(text)));
  } catch (error) {
    if (error instanceof PatternError) return refuse(error.message);
    throw error;
  }
}

class Nfa implements Pattern {
  readonly #end = new State([]);
  readonly #start: State;
  #size = 0;
  #turn = 0;

  constructor(syntax: Syntax) {
    this.#start = this.#compile(this.#end, syntax);
  }

  get size(): number {
    return this.#size;
  }

  matches(text: string, onWork?: (comparisons: number) => void): boolean {
    if (text.length > limits.matchedText) return false;
    let states = [this.#start];
    let before = -1;
    for (const char of text) {
      const code = char.codePointAt(0)!;
      const reached: State[] = [];
      let comparisons = 0;
      for (const { set, next } of this.#closure(states, before, code)) {
        comparisons += set!.size;
        if (set!.has(code)) reached.push(next[0]!);
      }
      onWork?.(states.length + comparisons);
      if (reached.length === 0) return false;
      states = reached;
      before = code;
    }
    this.#closure(states, before, -1);
    return this.#end.turn === this.#turn;
  }

  /** Returns the states in the epsilon closure that consume a character. */
  #closure(states: State[], before: number, after: number): State[] {
    const turn = ++this.#turn;
    const waiting: State[] = [];
    // A work list: it grows during the iteration.
    for (const state of states) {
      if (state.turn === turn) continue;
      state.turn = turn;
      if (state.set !== undefined) waiting.push(state);
      else if (state.edge === undefined || state.edge(before, after)) for (const next of state.next) if (next.turn !== turn) states.push(next);
    }
    return waiting;
  }

  /** Compiles `syntax` followed by `next`, and returns its start state. */
  #compile(next: State, syntax: Syntax): State {
    this.#count(syntax.kind === "char" ? syntax.set.size : 1);
    switch (syntax.kind) {
      case "char":
        return new State([next], syntax.set);
      case "edge":
        return new State([next], undefined, syntax.edge);
      case "all":
        return syntax.parts.reduceRight((then, part) => this.#compile(then, part), next);
      case "any":
        return new State(syntax.parts.map((part) => this.#compile(next, part)));
      case "repeat":
        return this.#repeated(next, syntax);
    }
  }

  #repeated(next: State, { part, least, most }: Extract<Syntax, { kind: "repeat" }>): State {
    let begin = next;
    if (most === Infinity) {
      begin = new State([next]);
      begin.next.push(this.#compile(begin, part));
    } else {
      for (let i = least; i < most; i++) begin = new State([next, this.#compile(begin, part)]);
    }
    for (let i = 0; i < least; i++) begin = this.#compile(begin, part);
    return begin;
  }

  #count(comparisons: number): void {
    this.#size += comparisons;
    if (this.#size > limits.patternSize) throw new PatternError("it is too complex");
  }
}
