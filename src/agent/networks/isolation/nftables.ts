/** Keeps the tables of the isolation in the kernel. They outlive the agent process. */
import { type ChangeMonitor, type IsUnchanged, NOT_CHECKED } from "../change-monitor.ts";
import { runTool } from "../tools.ts";
import type { Ruleset } from "./rules.ts";
import { FAMILIES, findNft, REMOVAL, TABLE } from "./support.ts";
import type { RulesWatcher } from "./watcher.ts";

/** Calls must not overlap. */
export class IsolationTables {
  #applied: { readonly script: string; readonly listing: string } | undefined;
  readonly #watcher: RulesWatcher;
  readonly #monitor: ChangeMonitor;
  #isIntact: IsUnchanged = NOT_CHECKED;

  constructor(watcher: RulesWatcher, monitor: ChangeMonitor) {
    this.#watcher = watcher;
    this.#monitor = monitor;
  }

  get isSet(): boolean {
    return this.#applied !== undefined;
  }

  /** Replaces all tables in one transaction. It starts no process if the rules are unchanged. */
  async set(rules: Ruleset): Promise<void> {
    const families = FAMILIES.filter((family) => rules[family] !== undefined);
    const script = [...REMOVAL, ...families.map((family) => `table ${family} ${TABLE} {\n${rules[family]}\n}`)].join("\n");
    if (rules.guard !== undefined) await this.#watcher.save(script, rules.guard);
    if (script === this.#applied?.script) return;
    this.#applied = undefined;
    await runTool([await findNft(), "--file", "-"], [script]);
    const listing = await list();
    if (families.some((family) => !listing.includes(`table ${family} `))) throw new Error("another program has removed the rules of the isolation");
    this.#applied = { script, listing };
  }

  /** Returns whether another program has changed the tables. The next `set` then writes them again. */
  async detectDamage(): Promise<boolean> {
    if (this.#isIntact()) return false;
    // This also starts the monitor that reports deletions.
    const isUnchanged = this.#monitor.beginCheck();
    if (this.#applied === undefined) return false;
    const isDamaged = this.#applied.listing !== (await list());
    if (isDamaged) this.#applied = undefined;
    else this.#isIntact = isUnchanged;
    return isDamaged;
  }
}

/** Omits a table that is missing. The handles differ after the watcher has restored the tables. */
async function list(): Promise<string> {
  return runTool([
    "sh",
    "-c",
    `for family in ${FAMILIES.join(" ")}; do "$0" --handle list table "$family" ${TABLE} 2> /dev/null; done; :`,
    await findNft(),
  ]);
}

/** Whether a line of `nft monitor` reports that a table of the isolation was deleted, also by `set`. */
export function isDeletion(line: string): boolean {
  return line.startsWith("delete table ") && line.includes(TABLE);
}
