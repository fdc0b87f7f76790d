/**
 * Starts and controls an Unbound that outlives the agent. It drops its privileges and is confined to its directory:
 *
 *     <directory>
 *     ├── unbound.conf
 *     ├── control       its control socket
 *     ├── lock, pid     the lock is held while it runs, so no second one starts
 *     └── log           the errors of its last start. Later messages go to syslog
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, open, readFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { delay, withDeadline } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { searchPath, SYSTEM_PATH } from "../../util/programs/environment.ts";
import { OWN_DIRECTORY } from "./unbound-config.ts";

export const INSTALL_UNBOUND = "Install Debian's package unbound, or Unbound 1.20 or newer. Its own service need not run.";

const TIMEOUT_MS = 30_000;
const POLL_MS = 20;
const EXIT_LOCKED = 75;
const START = `
exec 9>> lock
flock -n 9 || exit ${EXIT_LOCKED}
echo $$ > pid
exec "$1" -d -c ${OWN_DIRECTORY}/unbound.conf > log 2>&1`;

/** Where `scripts/setup` unpacks it, seen from `src` and from `dist/src`. */
const UNPACKED = ["../../..", "../../../.."].map((root) => join(import.meta.dirname, root, ".tools/common/wrappers"));

export function findUnbound(): string | undefined {
  return [...searchPath().split(":"), ...UNPACKED].map((directory) => join(directory, "unbound")).find((path) => existsSync(path));
}

/** It does not run as `nobody`, because tasks of that user could kill it. */
export async function unboundUser(): Promise<string> {
  return /^unbound:/m.test(await readFile("/etc/passwd", "utf8")) ? "unbound" : "daemon";
}

export class Unbound {
  readonly #directory: string;
  readonly #signal: AbortSignal;
  /** An earlier agent may have died between writing the file and the reload, so the file does not show this. */
  #loadedConfig: string | undefined;

  constructor(directory: string, signal: AbortSignal) {
    this.#directory = directory;
    this.#signal = signal;
  }

  /** Starts it or reloads it as needed. A reload keeps its sockets and its cache. Calls must not overlap. */
  async run(config: string): Promise<void> {
    const isChanged = config !== this.#loadedConfig;
    if (isChanged) {
      this.#loadedConfig = undefined;
      await this.#write(config);
    }
    if (!(await this.#isRunning())) await this.#start();
    else if (isChanged) await this.#reload();
    this.#loadedConfig = config;
  }

  /** Whether it has sent a query to this server in the last few seconds. */
  async hasQueried(server: string): Promise<boolean> {
    const lines = (await this.#command("dump_infra").catch(() => "")).split("\n");
    return lines.some((line) => line.startsWith(`${server} . ttl `));
  }

  /** Returns the number of expired answers that it has given since the previous call. */
  async takeExpiredCount(): Promise<number> {
    const prefix = "total.num.expired=";
    const lines = (await this.#command("stats").catch(() => "")).split("\n");
    return Number(lines.find((line) => line.startsWith(prefix))?.slice(prefix.length) ?? 0);
  }

  /** Changes an option until the next reload or start. Does nothing if it is not running. */
  async setOption(name: string, value: number): Promise<void> {
    await this.#command(`set_option ${name}: ${value}`).catch(() => {});
  }

  async #write(config: string): Promise<void> {
    const path = join(this.#directory, "unbound.conf");
    await makeDirectory(this.#directory, 0o755);
    await replaceFile(path, config);
    // It reloads the file as its own user, whatever the agent's umask is.
    await chmod(path, 0o644);
  }

  async #reload(): Promise<void> {
    await this.#command("reload_keep_cache");
    // It replies before it reloads, and handles the next command afterwards.
    await this.#command("status");
  }

  async #isRunning(): Promise<boolean> {
    return (await this.#command("status").catch(() => "")) !== "";
  }

  async #start(): Promise<void> {
    this.#signal.throwIfAborted();
    const program = findUnbound();
    if (program === undefined) throw new MesarchError("refused", "Unbound is not installed", { remedy: INSTALL_UNBOUND });
    const child = spawn("/bin/sh", ["-c", START, "sh", program], {
      detached: true,
      stdio: "ignore",
      cwd: this.#directory,
      env: { PATH: SYSTEM_PATH },
    });
    child.on("error", () => {}).unref();
    using deadline = withDeadline(this.#signal, TIMEOUT_MS);
    while (!(await this.#isRunning())) {
      if (child.exitCode !== null || child.signalCode !== null) throw await this.#startError(child.exitCode);
      await delay(POLL_MS, deadline.signal);
    }
  }

  async #startError(status: number | null): Promise<MesarchError> {
    if (status === EXIT_LOCKED) {
      return new MesarchError("unavailable", "Unbound does not respond", { remedy: `Kill the process in ${join(this.#directory, "pid")}.` });
    }
    const [firstLine] = (await readFile(join(this.#directory, "log"), "utf8").catch(() => "")).split("\n");
    const reason = printable(firstLine!.replace(/^\[\d+\] \S+ /, "")).slice(0, 300) || `it exited with status ${status}`;
    return new MesarchError("unavailable", `Unbound could not be started: ${reason}`, {
      remedy: reason.includes("unknown keyword")
        ? INSTALL_UNBOUND
        : "The agent must run as root, and no other program may listen on port 53 of all addresses.",
    });
  }

  /** Uses the protocol of unbound-control: one line, and a reply until the end of the stream. */
  async #command(command: string): Promise<string> {
    await using directory = await open(this.#directory, "r");
    using deadline = withDeadline(this.#signal, TIMEOUT_MS);
    const socket = connect({ path: `/proc/self/fd/${directory.fd}/control`, signal: deadline.signal });
    socket.write(`UBCT1 ${command}\n`);
    return await text(socket);
  }
}
