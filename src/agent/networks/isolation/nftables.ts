/** Keeps the tables of the isolation in the kernel. They outlive the agent process. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { searchPath } from "../../../util/programs/environment.ts";
import { runTool } from "../tools.ts";
import type { Ruleset } from "./rules.ts";
import { FAMILIES, findNft, REMOVAL, TABLE } from "./support.ts";
import type { RulesWatcher } from "./watcher.ts";

/** Calls must not overlap. */
export class IsolationTables {
  #applied: { readonly script: string; readonly listing: string } | undefined;
  readonly #watcher: RulesWatcher;

  constructor(watcher: RulesWatcher) {
    this.#watcher = watcher;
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
    if (this.#applied === undefined || this.#applied.listing === (await list())) return false;
    this.#applied = undefined;
    return true;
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

/** Calls `onDeleted` when the tables are deleted, also by `set`. Resolves when the monitor has ended or the signal has fired. */
export async function watchDeletions(onDeleted: () => void, signal: AbortSignal): Promise<void> {
  const command = ["--pdeathsig", "KILL", await findNft(), "monitor", "destroy", "tables"];
  const monitor = spawn("setpriv", command, { cwd: "/", env: { PATH: searchPath() }, stdio: ["ignore", "pipe", "ignore"], signal });
  createInterface(monitor.stdout).on("line", (line) => {
    if (line.includes(TABLE)) onDeleted();
  });
  await new Promise((resolve) => monitor.on("error", () => {}).on("close", resolve));
}
