/**
 * A parser for the syntax of RE2 (https://github.com/google/re2/wiki/Syntax). Patterns must match the whole string, so groups
 * do not capture and lazy repetitions equal greedy ones. `\C` (any byte) is not supported.
 */
import { type CharSet, PERL_SETS, POSIX_SETS, caseless, inverse, range, unicodeSet, union } from "./char-sets.ts";

/** A zero-width assertion about two adjacent characters. The code -1 means the start or the end of the string. */
export type Assertion = (before: number, after: number) => boolean;

/** The syntax tree of a pattern. */
export type Syntax =
  | { readonly kind: "char"; readonly set: CharSet }
  | { readonly kind: "edge"; readonly edge: Assertion }
  | { readonly kind: "all" | "any"; readonly parts: readonly Syntax[] }
  | { readonly kind: "repeat"; readonly part: Syntax; readonly least: number; readonly most: number };

/** The maximum nesting depth of groups. */
const MAX_DEPTH = 200;
/** The maximum count of a repetition, as in RE2. */
const MAX_REPEAT = 1_000;

const NEWLINE = 10;
const isWord = PERL_SETS.get("w")!.has;
/** The characters that can start a repetition operator. */
const REPETITIONS = "*+?{";

const ASSERTIONS = {
  "\\A": (before) => before === -1,
  "\\z": (_, after) => after === -1,
  "\\b": (before, after) => isWord(before) !== isWord(after),
  "\\B": (before, after) => isWord(before) === isWord(after),
  "^": (before) => before === -1 || before === NEWLINE,
  $: (_, after) => after === -1 || after === NEWLINE,
} satisfies Record<string, Assertion>;

/** Without the flag `m`, these anchors match only at the start and the end of the string. */
const WHOLE_TEXT: ReadonlyMap<string, keyof typeof ASSERTIONS> = new Map([
  ["^", "\\A"],
  ["$", "\\z"],
]);

const CONTROLS: ReadonlyMap<string, number> = new Map([
  ["a", 7],
  ["f", 12],
  ["t", 9],
  ["n", NEWLINE],
  ["r", 13],
  ["v", 11],
]);

/** The pattern is invalid. */
export class PatternError extends Error {}

export function parsePattern(text: string): Syntax {
  return new Parser(text).parse();
}

/** The flags that `(?…)` sets until the end of the enclosing group. */
interface Flags {
  readonly i: boolean;
  readonly m: boolean;
  readonly s: boolean;
}

class Parser {
  readonly #text: string;
  #at = 0;
  #depth = 0;
  #flags: Flags = { i: false, m: false, s: false };

  constructor(text: string) {
    this.#text = text;
  }

  parse(): Syntax {
    const syntax = this.#choice();
    if (this.#at < this.#text.length) throw new PatternError("there is a ')' without '('");
    return syntax;
  }

  #choice(): Syntax {
    const parts = [this.#sequence()];
    while (this.#consume(/\|/y)) parts.push(this.#sequence());
    return parts.length === 1 ? parts[0]! : { kind: "any", parts };
  }

  #sequence(): Syntax {
    const parts: Syntax[] = [];
    while (this.#at < this.#text.length && !this.#nextIs("|") && !this.#nextIs(")")) {
      // Fast path: most characters are literal letters and digits.
      if (isWord(this.#text.charCodeAt(this.#at))) parts.push(this.#char(range(this.#codePoint())));
      else if (this.#consume(/\\Q/y)) parts.push(...this.#quoted());
      else if (!this.#consume(/\\E/y) && !this.#setFlags(this.#consume(/\(\?([imsU]*)(?:-([imsU]+))?\)/y))) parts.push(this.#item());
      const part = parts.at(-1);
      if (part !== undefined) parts[parts.length - 1] = this.#repeated(part);
    }
    return parts.length === 1 ? parts[0]! : { kind: "all", parts };
  }

  /** Every character up to `\E` is a literal. */
  #quoted(): Syntax[] {
    const [, text = ""] = this.#consume(/((?:(?!\\E)[^])*)(?:\\E)?/y)!;
    return Array.from(text, (char) => this.#char(range(char.codePointAt(0)!)));
  }

  #repeated(part: Syntax): Syntax {
    if (!REPETITIONS.includes(this.#text.charAt(this.#at))) return part;
    const found = this.#consume(/(?:[*+?]|\{(\d+)(?:(,)(\d*))?\})\??/y);
    if (found === undefined) return part;
    if (this.#at < this.#text.length && this.#isRepetition()) throw new PatternError(`'${found[0]}' cannot be repeated itself`);
    const [sign, least, comma, most] = found;
    if (least === undefined) return { kind: "repeat", part, least: sign.startsWith("+") ? 1 : 0, most: sign.startsWith("?") ? 1 : Infinity };
    const counts = { least: Number(least), most: comma === undefined ? Number(least) : Number(most || Infinity) };
    const largest = Number.isFinite(counts.most) ? counts.most : counts.least;
    if (largest > MAX_REPEAT || counts.most < counts.least) throw new PatternError(`the repetition '${sign}' is not possible`);
    return { kind: "repeat", part, ...counts };
  }

  #isRepetition(): boolean {
    return this.#match(/[*+?]|\{\d+(?:,\d*)?\}/y) !== undefined;
  }

  #item(): Syntax {
    if (this.#isRepetition()) throw new PatternError("there is nothing to repeat");
    if (this.#nextIs("(")) return this.#group();
    if (this.#consume(/\[/y)) return this.#char(this.#charClass());
    if (this.#consume(/\./y)) return { kind: "char", set: this.#flags.s ? range(0, Infinity) : inverse(range(NEWLINE)) };
    const edge = this.#consume(/[$^]|\\[AzbB]/y)?.[0] as keyof typeof ASSERTIONS | undefined;
    if (edge !== undefined) return { kind: "edge", edge: ASSERTIONS[this.#flags.m ? edge : (WHOLE_TEXT.get(edge) ?? edge)] };
    return this.#char(this.#escapedSet() ?? range(this.#codePoint()));
  }

  #char(set: CharSet): Syntax {
    return { kind: "char", set: this.#flags.i ? caseless(set) : set };
  }

  /** Applies the flags of `(?i-s)` or `(?i-s:`. Returns false if there was no such token. */
  #setFlags(found: RegExpExecArray | undefined): boolean {
    if (found === undefined) return false;
    const [, on = "", off = ""] = found;
    const { i, m, s } = this.#flags;
    const set = (flag: string, was: boolean): boolean => (was || on.includes(flag)) && !off.includes(flag);
    this.#flags = { i: set("i", i), m: set("m", m), s: set("s", s) };
    return true;
  }

  #group(): Syntax {
    const outside = this.#flags;
    if (!this.#setFlags(this.#consume(/\(\?([imsU]*)(?:-([imsU]+))?:/y)) && !this.#consume(/\((?:\?P?<\w+>|(?!\?))/y)) {
      throw new PatternError(`a group cannot begin with '${this.#text.slice(this.#at, this.#at + 3)}'`);
    }
    if (++this.#depth > MAX_DEPTH) throw new PatternError(`there are more than ${MAX_DEPTH} levels of nested groups`);
    const syntax = this.#choice();
    if (!this.#consume(/\)/y)) throw new PatternError("a ')' is missing");
    this.#depth -= 1;
    this.#flags = outside;
    return syntax;
  }

  /** The opening `[` is already consumed. */
  #charClass(): CharSet {
    const isInverse = this.#consume(/\^/y) !== undefined;
    const sets: CharSet[] = [];
    while (sets.length === 0 || !this.#consume(/\]/y)) {
      if (this.#at >= this.#text.length) throw new PatternError("a ']' is missing");
      const named = this.#posixSet() ?? this.#escapedSet();
      if (named !== undefined) {
        sets.push(named);
        continue;
      }
      const first = this.#codePoint();
      const last = this.#consume(/-(?!\])/y) ? this.#codePoint() : first;
      if (last < first) throw new PatternError("a range of characters ends before it begins");
      sets.push(range(first, last));
    }
    return isInverse ? this.#inverse(union(sets)) : union(sets);
  }

  /** In case-insensitive mode, both cases of an excluded letter are excluded. */
  #inverse(set: CharSet): CharSet {
    return inverse(this.#flags.i ? caseless(set) : set);
  }

  /** `[:alpha:]`, within a class. */
  #posixSet(): CharSet | undefined {
    const found = this.#consume(/\[:(\^?)(\w+):\]/y);
    return found && this.#named(POSIX_SETS.get(found[2]!), found, found[1] === "^");
  }

  /** Escapes such as `\d`, `\pN` and `\P{Greek}`. */
  #escapedSet(): CharSet | undefined {
    const perl = this.#consume(/\\([dsw])/iy);
    if (perl !== undefined) return this.#named(PERL_SETS.get(perl[1]!.toLowerCase()), perl, /[A-Z]/.test(perl[1]!));
    const unicode = this.#consume(/\\(p)(?:\{(\^?)(\w+)\}|([A-Z]))/iy);
    if (unicode === undefined) return undefined;
    const [, sign, not, name, letter] = unicode;
    return this.#named(unicodeSet(name ?? letter!), unicode, (sign === "P") !== (not === "^"));
  }

  #named(set: CharSet | undefined, [name]: RegExpExecArray, isInverse: boolean): CharSet {
    if (set === undefined) throw new PatternError(`there is no class '${name}'`);
    return isInverse ? this.#inverse(set) : set;
  }

  /** Consumes one literal or escaped character. */
  #codePoint(): number {
    if (!this.#nextIs("\\")) {
      const code = this.#text.codePointAt(this.#at);
      if (code === undefined) throw new PatternError("a ']' is missing");
      this.#at += code > 0xffff ? 2 : 1;
      return code;
    }
    const number = this.#consume(/\\(?:x([0-9a-fA-F]{2})|x\{([0-9a-fA-F]{1,6})\}|(0[0-7]{0,2}|[1-7][0-7]{1,2}))/y);
    if (number !== undefined) {
      const code = number[3] === undefined ? parseInt(number[1] ?? number[2]!, 16) : parseInt(number[3], 8);
      if (code <= 0x10ffff) return code;
    }
    const [escape, char = ""] = number ?? this.#consume(/\\(.?)/suy)!;
    const code = /[^a-z\d]/i.test(char) ? char.codePointAt(0) : CONTROLS.get(char);
    if (code === undefined) throw new PatternError(`'${escape}' has no meaning`);
    return code;
  }

  #nextIs(char: string): boolean {
    return this.#text[this.#at] === char;
  }

  /** @param token must have the sticky flag. */
  #match(token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.#at;
    return token.exec(this.#text) ?? undefined;
  }

  #consume(token: RegExp): RegExpExecArray | undefined {
    const found = this.#match(token);
    this.#at += found?.[0].length ?? 0;
    return found;
  }
}
