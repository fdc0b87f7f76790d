/** Keeps the agent's Unbound running, with the current configuration and the installed program. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { ProgramUpdates } from "../../util/programs/program-updates.ts";
import { killOwnDaemon } from "../util/own-daemon.ts";
import { INSTALL_UNBOUND, UnboundProcess } from "./unbound-process.ts";

/** Where `scripts/setup` unpacks it, seen from `src` and from `dist/src`. */
const UNPACKED = ["../../..", "../../../.."].map((root) => join(import.meta.dirname, root, ".tools/common/wrappers"));

export function findUnbound(): string | undefined {
  return [...searchPath().split(":"), ...UNPACKED].map((directory) => join(directory, "unbound")).find((path) => existsSync(path));
}

/** It does not run as `nobody`, because tasks of that user could kill it. */
export async function unboundUser(): Promise<string> {
  return /^unbound:/m.test(await readFile("/etc/passwd", "utf8")) ? "unbound" : "daemon";
}

function requireUnbound(): string {
  const program = findUnbound();
  if (program === undefined) throw new MesarchError("refused", "Unbound is not installed", { remedy: INSTALL_UNBOUND });
  return program;
}

/** Calls of `run`, `isOutdated` and `update` must not overlap. */
export class Unbound {
  readonly #process: UnboundProcess;
  readonly #trial: UnboundProcess;
  readonly #updates: ProgramUpdates;
  /** An earlier agent may have died between writing the file and the reload, so the file does not show this. */
  #loadedConfig: string | undefined;

  constructor(directory: string, clock: Clock, signal: AbortSignal) {
    this.#process = new UnboundProcess(directory, signal);
    this.#trial = new UnboundProcess(join(directory, "trial"), signal);
    this.#updates = new ProgramUpdates({ recordFile: join(directory, "program.json"), versionArgs: ["-V"], now: () => clock.now() });
  }

  /** Starts it or reloads it as needed, and returns whether it was started. A reload keeps its sockets and its cache. */
  async run(config: string): Promise<boolean> {
    const isChanged = config !== this.#loadedConfig;
    if (isChanged) {
      this.#loadedConfig = undefined;
      await this.#process.writeConfig(config);
    }
    const isRunning = await this.#process.isRunning();
    if (!isRunning) await this.#startWith((program) => this.#process.start(program));
    else if (isChanged) await this.#reload();
    this.#loadedConfig = config;
    return !isRunning;
  }

  /** Whether its program or a library was replaced on disk. It returns true only once in several minutes for the same files. */
  async isOutdated(): Promise<boolean> {
    const program = findUnbound();
    if (program === undefined) return false;
    // If the new program does not run, `update` reports the reason.
    const files = await this.#updates.replacedFiles(program).catch(() => [program]);
    return files.length > 0;
  }

  /** Restarts it, which empties its cache. Rejects and leaves it running if the installed program does not start with its configuration. */
  async update(): Promise<void> {
    await this.#tryInstalledProgram();
    await this.#startWith((program) => this.#process.restart(program));
  }

  /** Whether it has sent a query to this server in the last few seconds. */
  async hasQueried(server: string): Promise<boolean> {
    const lines = (await this.#process.command("dump_infra").catch(() => "")).split("\n");
    return lines.some((line) => line.startsWith(`${server} . ttl `));
  }

  /** Returns the number of expired answers that it has given since the previous call. */
  async takeExpiredCount(): Promise<number> {
    const prefix = "total.num.expired=";
    const lines = (await this.#process.command("stats").catch(() => "")).split("\n");
    return Number(lines.find((line) => line.startsWith(prefix))?.slice(prefix.length) ?? 0);
  }

  /** Changes an option until the next reload or start. Does nothing if it is not running. */
  async setOption(name: string, value: number): Promise<void> {
    await this.#process.command(`set_option ${name}: ${value}`).catch(() => {});
  }

  async #startWith(start: (program: string) => Promise<void>): Promise<void> {
    const program = requireUnbound();
    await this.#updates.recordStart(program, () => start(program));
    await this.#keepSlowAnswers();
  }

  /** In an empty network namespace, a second Unbound can listen on the same addresses. */
  async #tryInstalledProgram(): Promise<void> {
    await this.#trial.writeConfig(this.#loadedConfig!);
    // An agent that died during a trial has left its process.
    killOwnDaemon(this.#trial.directory);
    try {
      await this.#trial.start(requireUnbound(), ["unshare", "--net"]);
    } finally {
      killOwnDaemon(this.#trial.directory);
    }
  }

  async #reload(): Promise<void> {
    await this.#process.command("reload_keep_cache");
    // It replies before it reloads, and handles the next command afterwards.
    await this.#process.command("status");
    await this.#keepSlowAnswers();
  }

  /** Since 1.20, and in some backports, Unbound drops answers that take over 1.9 s. Other versions reject a file with this option. */
  #keepSlowAnswers(): Promise<void> {
    return this.setOption("discard-timeout", 0);
  }
}
