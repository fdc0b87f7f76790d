/** The character classes of regular expressions, as sets of code points. */

export interface CharSet {
  /** The code -1 means "no character", and is a member only of inverted sets. */
  readonly has: (code: number) => boolean;
  /** The maximum number of comparisons that `has` makes. */
  readonly size: number;
}

const DIGIT = ranges("09");
const WORD = ranges("09", "AZ", "az", "__");

/** `\d`, `\s` and `\w`. */
export const PERL_SETS: ReadonlyMap<string, CharSet> = new Map([
  ["d", DIGIT],
  ["s", ranges("\t\n", "\f\r", "  ")],
  ["w", WORD],
]);

/** POSIX classes such as `[:alpha:]`. */
export const POSIX_SETS: ReadonlyMap<string, CharSet> = new Map([
  ["alnum", ranges("09", "AZ", "az")],
  ["alpha", ranges("AZ", "az")],
  ["ascii", ranges("\0\x7f")],
  ["blank", ranges("\t\t", "  ")],
  ["cntrl", ranges("\0\x1f", "\x7f\x7f")],
  ["digit", DIGIT],
  ["graph", ranges("!~")],
  ["lower", ranges("az")],
  ["print", ranges(" ~")],
  ["punct", ranges("!/", ":@", "[`", "{~")],
  ["space", ranges("\t\r", "  ")],
  ["upper", ranges("AZ")],
  ["word", WORD],
  ["xdigit", ranges("09", "AF", "af")],
]);

/** Only valid names are kept, of which there are a few hundred. Creating the expression for one is slow. */
const unicodeExpressions = new Map<string, RegExp>();

/** A general category, such as `Lu`, or a script, such as `Greek`; undefined for any other name. */
export function unicodeSet(name: string): CharSet | undefined {
  if (name === "Any") return range(0, Infinity);
  try {
    const member = unicodeExpressions.get(name) ?? new RegExp(`^\\p{${name.length <= 2 ? "gc" : "sc"}=${name}}$`, "u");
    unicodeExpressions.set(name, member);
    return { has: (code) => code >= 0 && member.test(String.fromCodePoint(code)), size: 4 };
  } catch {
    return undefined;
  }
}

export function range(first: number, last = first): CharSet {
  return { has: (code) => code >= first && code <= last, size: 1 };
}

export function union(sets: readonly CharSet[]): CharSet {
  if (sets.length === 1) return sets[0]!;
  return { has: (code) => sets.some((set) => set.has(code)), size: sets.reduce((sum, { size }) => sum + size, 0) };
}

export function inverse({ has, size }: CharSet): CharSet {
  return { has: (code) => !has(code), size };
}

/** Adds the other case of each letter in the set. */
export function caseless({ has, size }: CharSet): CharSet {
  const hasOther = (char: string): boolean =>
    [char.toLowerCase(), char.toUpperCase()].some((other) => other.length === char.length && has(other.codePointAt(0)!));
  return { has: (code) => has(code) || (code >= 0 && hasOther(String.fromCodePoint(code))), size: 3 * size };
}

/** Each pair of characters is an inclusive range. */
function ranges(...pairs: readonly string[]): CharSet {
  return union(pairs.map((pair) => range(pair.charCodeAt(0), pair.charCodeAt(1))));
}
