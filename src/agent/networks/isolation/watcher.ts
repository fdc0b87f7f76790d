/**
 * Restores the rules of the isolation after a reload of the host's firewall, also while the agent is down (25.6).
 * The agent saves its rules in a file, and a shell script that outlives the agent loads them when they are missing.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { findNft, REMOVAL, TABLE } from "./support.ts";

export interface WatcherFiles {
  /** Belongs to the watcher alone. Its lock admits one watcher. */
  readonly directory: string;
  /** The stored membership. An agent of an earlier release rewrites it without the isolation, which ends the watcher. */
  readonly membership: string;
}

/**
 * It checks after each deletion of a table, and every 10 s in case the monitor missed one. `create` fails while the table exists, so the
 * watcher never replaces the agent's newer rules. If the isolation was turned off during a load, it removes the tables again.
 */
const SCRIPT = `
  nft=$1 membership=$2 create="create table ip ${TABLE}"
  {
    while :; do "$nft" monitor destroy tables; sleep 10; done &
    sleep 1; while echo; do sleep 10; done
  } | {
    while read -r event; do
      case $event in *"table bridge "* | *"table netdev "*) continue ;; esac
      [ -e rules ] && grep -q '"isIsolated":true' "$membership" || break
      "$nft" --check "$create" || continue
      { echo "$create"; cat rules; } | "$nft" --file -
      [ -e rules ] || "$nft" "${REMOVAL.join("; ")}"
    done
    kill 0
  }`;

/** Calls must not overlap. */
export class RulesWatcher {
  readonly #files: WatcherFiles;
  #saved: string | undefined;
  #process: ChildProcess | undefined;

  constructor(files: WatcherFiles) {
    this.#files = files;
  }

  /** Whether this or an earlier agent process has saved rules. */
  get hasRules(): boolean {
    return existsSync(this.#files.directory);
  }

  /** Never rejects: a full disk must not stop the rules. The watcher then has the earlier ones, and the next call retries. */
  async save(script: string): Promise<void> {
    const { directory } = this.#files;
    const file = join(directory, "rules");
    if (script === this.#saved && existsSync(file)) return;
    this.#saved = await mkdir(directory, { recursive: true, mode: 0o700 })
      .then(() => replaceFile(file, `${script}\n`, { mode: 0o600 }))
      .then(
        () => script,
        () => undefined,
      );
  }

  /** Call it periodically. The new process exits immediately if the watcher of an earlier agent process still runs. */
  async ensureRunning(): Promise<void> {
    if (this.#process?.exitCode === null && this.#process.signalCode === null) return;
    const { directory, membership } = this.#files;
    const command = ["--nonblock", "--close", ".", "sh", "-c", SCRIPT, "mesarch-isolation-watcher", await findNft(), resolve(membership)];
    this.#process = spawn("flock", command, { cwd: directory, env: { PATH: searchPath() }, stdio: "ignore", detached: true });
    this.#process.on("error", () => {}).unref();
  }

  /** Call it before the tables are deleted. The watcher ends when it sees their deletion. */
  async dismiss(): Promise<void> {
    await rm(this.#files.directory, { recursive: true, force: true });
    this.#saved = this.#process = undefined;
  }
}
