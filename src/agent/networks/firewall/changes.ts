/** Compares the rules that a host has with those that it should have. */

/**
 * The rules of each iptables table, as `iptables-save` prints them but without `-A`. Every rule is in a chain whose name starts with
 * the prefix of its set, or jumps from a built-in chain to such a chain:
 *
 *     { mangle: ["INPUT -p udp -j MESARCH-NET-IN", "MESARCH-NET-IN -j DROP"] }
 */
export type Tables = Readonly<Record<string, readonly string[]>>;

/** The part of a table that belongs to one set of rules. */
export interface ListedTable {
  readonly chains: readonly string[];
  readonly rules: readonly string[];
}

export interface Listing {
  /** The lines of each table. */
  readonly tables: ReadonlyMap<string, readonly string[]>;
  /** The tables that `iptables-save` omits, because they have rules that were written with `nft`. */
  readonly native: readonly string[];
}

export function parseListing(text: string): Listing {
  const sections = text.split(/^\*/m).slice(1);
  const tables = new Map(sections.map((section) => section.split("\n")).map((lines) => [lines[0]!, lines]));
  const native = Array.from(text.matchAll(/^# Table `(\w+)' is incompatible/gm), ([, table]) => table!);
  return { tables, native };
}

export function ownPart(prefix: string, lines: readonly string[]): ListedTable {
  const chains = lines.filter((line) => line.startsWith(`:${prefix}-`)).map((line) => chainOf(line.slice(1)));
  const isOwn = (line: string): boolean => line.startsWith(`-A ${prefix}-`) || (line.startsWith("-A ") && line.includes(` -j ${prefix}-`));
  return { chains, rules: lines.filter(isOwn).map((line) => line.slice(3).trimEnd()) };
}

export function isJump(prefix: string, rule: string): boolean {
  return !rule.startsWith(`${prefix}-`);
}

export function chainOf(rule: string): string {
  return rule.slice(0, rule.indexOf(" "));
}

/** Returns input for `iptables-restore`. Jumps from built-in chains keep their positions, so that an admin's rules can precede them. */
export function tableChanges(prefix: string, table: string, listed: ListedTable, wanted: readonly string[]): string[] {
  const own = wanted.filter((rule) => !isJump(prefix, rule));
  const chains = new Set(own.map(chainOf));
  const unused = listed.chains.filter((chain) => !chains.has(chain));
  const present = new Set(listed.rules);
  if (unused.length === 0 && listed.rules.length === wanted.length && wanted.every((rule) => present.has(rule))) return [];
  const missingJumps = new Set(wanted.filter((rule) => isJump(prefix, rule)));
  // The second copy of a wanted jump is stale, too.
  const staleJumps = listed.rules.filter((rule) => isJump(prefix, rule) && !missingJumps.delete(rule));
  return [
    // Declaring a chain empties it.
    ...[...chains, ...unused].map((chain) => `:${chain} - [0:0]`),
    ...staleJumps.map((rule) => `-D ${rule}`),
    ...own.map((rule) => `-A ${rule}`),
    // An admin's exceptions in `mangle` are loaded before the agent starts, and must stay in front.
    ...[...missingJumps].map((rule) => `${table === "mangle" ? "-A" : "-I"} ${rule}`),
    ...unused.map((chain) => `-X ${chain}`),
  ];
}
