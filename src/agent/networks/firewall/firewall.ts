/**
 * Keeps sets of iptables rules on the host. Each set has chains of its own, which are replaced atomically for each table.
 * The rules outlive the agent process. A reload of the host's firewall may delete them, and `repair` then adds them again.
 */
import { existsSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { findPlugin } from "../plugins.ts";
import { runTool } from "../tools.ts";
import { chainOf, isJump, type ListedTable, type Listing, ownPart, parseListing, tableChanges, type Tables } from "./changes.ts";
import { type ChangeMonitor, type IsUnchanged, NOT_CHECKED } from "../change-monitor.ts";

export type Family = "iptables" | "ip6tables";

interface RuleSet {
  readonly family: Family;
  readonly prefix: string;
  wanted: Tables;
  /** The same object as `wanted` once the host has had those rules. */
  applied?: Tables;
}

/** Other software may have many thousand rules, which the agent need not read. */
const LIST = `rules=$("$0-save") || exit; printf '%s\\n' "$rules" | grep -e '^[*]' -e '^# Table' -e MESARCH- || :`;

/** Returns why this process cannot have firewall rules, or undefined if it can. */
export async function firewallObstacle(): Promise<string | undefined> {
  if (process.platform !== "linux" || process.geteuid?.() !== 0) return "it does not run as root on Linux";
  return (await findPlugin("iptables-restore", searchPath())) === undefined ? "the host lacks the package iptables" : undefined;
}

/** Omits `ip6tables` if the kernel has no IPv6, or the host lacks its programs. */
export function hostFamilies(): Family[] {
  const isInstalled = searchPath()
    .split(":")
    .some((directory) => existsSync(`${directory}/ip6tables-restore`));
  return isInstalled && existsSync("/proc/net/if_inet6") ? ["iptables", "ip6tables"] : ["iptables"];
}

export class Firewall {
  readonly #sets = new Map<string, RuleSet>();
  readonly #queue = new KeyedQueue<Family>();
  #isIntact: IsUnchanged = NOT_CHECKED;

  /**
   * Resolves when the host has these rules, or those of a later call. Repeating a call that succeeded starts no process.
   * `prefix` starts with `MESARCH-`, and a chain's name has at most 28 characters. Without rules, the set's chains are removed.
   */
  async set(prefix: string, tables: Tables, family: Family = "iptables"): Promise<void> {
    const key = `${family} ${prefix}`;
    const set = this.#sets.getOrInsertComputed(key, () => ({ family, prefix, wanted: tables }));
    if (!isDeepStrictEqual(set.wanted, tables)) set.wanted = { ...tables };
    if (set.applied === set.wanted) return;
    await this.#queue.run(family, async () => {
      if (set.applied !== set.wanted) await apply(set, await list(family));
    });
  }

  /** Like `set` without rules. In a table that cannot be listed, `earlier` identifies the chains and jumps of an earlier process. */
  remove(prefix: string, earlier: Tables, family: Family = "iptables"): Promise<void> {
    const key = `${family} ${prefix}`;
    if (!this.#sets.has(key)) this.#sets.set(key, { family, prefix, wanted: earlier, applied: earlier });
    return this.set(prefix, {}, family);
  }

  /** Like `repair`, but it also starts no process while the host's rules are unchanged. Call it periodically. */
  async repairChanges(monitor: ChangeMonitor): Promise<void> {
    const active = this.#activeSets();
    if (active.length === 0 || (active.every(({ wanted, applied }) => applied === wanted) && this.#isIntact())) return;
    const isUnchanged = monitor.beginCheck();
    await this.repair();
    this.#isIntact = isUnchanged;
  }

  /** Starts no process while there are no rules. Rejects with the first error, after it has tried every set. */
  async repair(): Promise<void> {
    const errors: unknown[] = [];
    const record = (error: unknown): void => void errors.push(error);
    for (const [family, sets] of Map.groupBy(this.#activeSets(), (set) => set.family)) {
      const repairFamily = async (): Promise<void> => {
        const listing = await list(family);
        for (const set of sets) await apply(set, listing).catch(record);
      };
      await this.#queue.run(family, repairFamily).catch(record);
    }
    if (errors.length > 0) throw errors[0];
  }

  #activeSets(): RuleSet[] {
    return [...this.#sets.values()].filter(({ wanted, applied }) => applied !== wanted || Object.keys(wanted).length > 0);
  }
}

/** Whether the table `filter` was written with `nft`, so that iptables and the CNI plugin `firewall` cannot read it. */
export async function hasNativeFilter(): Promise<boolean> {
  return (await list("iptables")).native.includes("filter");
}

async function list(family: Family): Promise<Listing> {
  return parseListing(await runTool(["sh", "-c", LIST, family]));
}

async function apply(set: RuleSet, { tables, native }: Listing): Promise<void> {
  const { family, prefix, wanted, applied } = set;
  const input: string[] = [];
  for (const table of new Set([...Object.keys(wanted), ...tables.keys(), ...native])) {
    // Rules in this table only open the host's firewall. In a native one, that is left to the admin: `doctor` names the rules.
    if (table === "filter" && native.includes(table)) continue;
    const rules = wanted[table] ?? [];
    const listed = native.includes(table) ? await probe(set, table) : ownPart(prefix, tables.get(table) ?? []);
    // Versions of iptables print some rules differently, so rules that were written once are only counted.
    if (applied === wanted && listed.rules.length === rules.length) continue;
    const changes = tableChanges(prefix, table, listed, rules);
    if (changes.length > 0) input.push(`*${table}`, ...changes, "COMMIT");
  }
  if (input.length > 0) await restore(family, input);
  set.applied = wanted;
}

/** A table that cannot be listed can still be asked for single rules. Without that, each repair would add its jumps again. */
async function probe({ family, prefix, wanted, applied }: RuleSet, table: string): Promise<ListedTable> {
  const has = (rules: readonly string[]): Promise<boolean> =>
    restore(family, [`*${table}`, ...rules.map((rule) => `-C ${rule}`), "COMMIT"]).then(
      () => true,
      () => false,
    );
  const rules: string[] = [];
  for (const rule of new Set([...(applied?.[table] ?? []), ...(wanted[table] ?? [])])) {
    if (isJump(prefix, rule) && (await has([rule]))) rules.push(rule);
  }
  const own = (applied?.[table] ?? []).filter((rule) => !isJump(prefix, rule));
  if (own.length > 0 && (await has(own))) rules.push(...own);
  // A chain that is missing does no harm here, because it is declared before it is deleted.
  return { chains: [...new Set(own.map(chainOf))], rules };
}

async function restore(family: Family, input: readonly string[]): Promise<void> {
  await runTool(`${family}-restore --wait --noflush`, input);
}
