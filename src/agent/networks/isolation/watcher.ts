/**
 * Restores the rules of the isolation after a reload of the host's firewall, also while the agent is down (25.6).
 * The agent saves its rules in a file, and a shell script that outlives the agent loads them when they are missing. Until it has, its
 * guard drops the packets of containers (25.8).
 *
 * The watcher ends, and leaves the tables, when an agent of an earlier release has stored its membership or has written the tables. An
 * agent replaces the watcher of another release.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { UNMARKING_CHAINS, VERSION_CHAIN } from "./guard.ts";
import { findNft, GUARD_TABLE, REMOVAL, TABLE } from "./support.ts";

export interface WatcherFiles {
  /** Belongs to the watcher alone. Its lock admits one watcher. */
  readonly directory: string;
  /** The stored membership. An agent of an earlier release rewrites it without the isolation, which ends the watcher. */
  readonly membership: string;
}

const NAME = "mesarch-isolation-watcher";
/** This file has the version of the guard that the watcher has last seen in the kernel. */
const CONFIRMED = "guard-confirmed";
const MARKING = Object.entries(UNMARKING_CHAINS).map(([family, chain]) => `flush chain ${family} ${TABLE} ${chain}`);

/**
 * A pipeline of three stages.
 *
 * 1. Writes a line after each deletion of a table, and an empty one every 10 s in case the monitor missed one.
 * 2. Checks the tables. `create` fails while a table exists, so the watcher never replaces the agent's newer rules. If the isolation was
 *    turned off during a load, it removes the tables again. It ends if an earlier release has written them, because the guard would drop
 *    all their packets. Otherwise it requests the saved guard until the kernel has it: after each deletion, and with a backoff of up to
 *    5 minutes. A confirmed guard costs no process.
 * 3. Owns the guard, which the kernel deletes when this `nft` ends. Each request begins with an empty line, which starts one if none runs.
 */
const SCRIPT = `
  nft=$1 membership=$2 rounds=0 due=0
  rm -f ${CONFIRMED}
  hasTables() { "$nft" --check "${MARKING.join("; ")}"; }
  restore() {
    "$nft" --check "create table $1 ${TABLE}" || return
    { echo "create table $1 ${TABLE}"; cat rules; } | "$nft" --file -
    [ -e rules ] || "$nft" "${REMOVAL.join("; ")}"
  }
  hasVersion() { case $("$nft" list chain bridge ${GUARD_TABLE} ${VERSION_CHAIN}) in *"$version"*) ;; *) false ;; esac; }
  isGuardCurrent() {
    read -r _ version < guard
    [ "$requested" = "$version" ] || return
    read -r confirmed < ${CONFIRMED} && [ "$confirmed" = "$version" ] && return
    hasVersion || return
    echo "$version" > ${CONFIRMED}
    # The owner may have ended just before that was written.
    hasVersion || { rm -f ${CONFIRMED}; false; }
  }
  {
    while :; do "$nft" monitor destroy tables; sleep 10; done &
    echo; sleep 1; while echo; do sleep 10; done
  } | {
    while read -r event; do
      case $event in *"table netdev "*) continue ;; esac
      [ -e rules ] && grep -q '"isIsolated":true' "$membership" || break
      if ! hasTables; then
        restore ip || restore bridge
        "$nft" --check "flush table ip ${TABLE}; create chain ip ${TABLE} ${UNMARKING_CHAINS.ip}" && break
        hasTables || continue
      fi
      isGuardCurrent && rounds=0 due=0 && continue
      if [ -z "$event" ]; then
        rounds=$((rounds + 1))
        [ $rounds -ge $due ] || continue
        due=$((rounds < 30 ? rounds * 2 : rounds + 30))
        rm -f ${CONFIRMED}
      fi
      requested=$version
      echo; echo 'include "./guard"'
    done
    kill 0
  } | {
    while read -r _; do "$nft" --interactive; rm -f ${CONFIRMED}; done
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

  /** False until the watcher has seen its guard in the kernel, and while it fails to load or update the guard. */
  get hasGuard(): boolean {
    return existsSync(join(this.#files.directory, CONFIRMED));
  }

  /** Never rejects: a full disk must not stop the rules. The watcher then has the earlier ones, and the next call retries. */
  async save(script: string, guard: string): Promise<void> {
    const { directory } = this.#files;
    const file = join(directory, "rules");
    if (script === this.#saved && existsSync(file)) return;
    this.#saved = await mkdir(directory, { recursive: true, mode: 0o700 })
      .then(() => replaceFile(join(directory, "guard"), `${guard}\n`, { mode: 0o600 }))
      .then(() => replaceFile(file, `${script}\n`, { mode: 0o600 }))
      .then(
        () => script,
        () => undefined,
      );
  }

  /** Call it periodically. The new process exits immediately if the watcher of an earlier agent process still runs, unless that is of another release. */
  async ensureRunning(): Promise<void> {
    if (this.#process?.exitCode === null && this.#process.signalCode === null) return;
    const { directory, membership } = this.#files;
    const earlier = this.#process === undefined ? await findWatcher(directory) : undefined;
    const isOutdated = earlier !== undefined && !earlier.command.includes(SCRIPT);
    if (isOutdated) killGroup(earlier.pid);
    const command = [isOutdated ? "--wait=5" : "--nonblock", "--close", ".", "sh", "-c", SCRIPT, NAME, await findNft(), resolve(membership)];
    this.#process = spawn("flock", command, { cwd: directory, env: { PATH: searchPath() }, stdio: "ignore", detached: true });
    this.#process.on("error", () => {}).unref();
  }

  /** Call it before the tables are deleted. The guard must not stay without them, even if the watcher is stuck. */
  async dismiss(): Promise<void> {
    const watcher = await findWatcher(this.#files.directory);
    if (watcher !== undefined) killGroup(watcher.pid);
    await rm(this.#files.directory, { recursive: true, force: true });
    this.#saved = this.#process = undefined;
  }
}

/** Finds the process that has the directory's lock. It leads the watcher's process group. */
export async function findWatcher(directory: string): Promise<{ readonly pid: number; readonly command: readonly string[] } | undefined> {
  const locked = await stat(directory).catch(() => undefined);
  if (locked === undefined) return undefined;
  const locks = await readFile("/proc/locks", "utf8").catch(() => "");
  // Some file systems report another device there than to `stat`.
  for (const [, pid] of locks.matchAll(new RegExp(`^\\d+: FLOCK +\\w+ +WRITE +([1-9]\\d*) \\w+:\\w+:${locked.ino} `, "gm"))) {
    const current = await stat(`/proc/${pid}/cwd`).catch(() => undefined);
    const command = (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).split("\0");
    if (current?.dev === locked.dev && current.ino === locked.ino && command.includes(NAME)) return { pid: Number(pid), command };
  }
  return undefined;
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // It has ended in the meantime.
  }
}
