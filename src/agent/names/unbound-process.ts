/**
 * Starts an Unbound that outlives the agent, and sends it commands. It drops its privileges and is confined to its directory:
 *
 *     <directory>
 *     ├── unbound.conf
 *     ├── views         the names of single containers
 *     ├── control       its control socket
 *     ├── lock, pid     the lock is held while it runs, so no second one starts
 *     └── log           the errors of its last start. Later messages go to syslog
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { open, readFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { delay, withDeadline } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import { OWN_DIRECTORY, VIEWS_DIRECTORY } from "./unbound-config.ts";

export const INSTALL_UNBOUND = "Install Debian's package unbound, or Unbound 1.17.1 or newer. Its own service need not run.";

const TIMEOUT_MS = 30_000;
const POLL_MS = 20;
/** How long a start waits for the lock, which a process that was just killed or stopped may still hold. */
const LOCK_SECONDS = { start: 1, restart: 20 };
const EXIT_LOCKED = 75;

/** The only directory in which the AppArmor profile of Debian and Ubuntu lets Unbound create files. */
const PROFILE_DIRECTORY = "/var/lib/unbound";

/**
 * AppArmor judges a file by its path in the process's mount namespace. So Unbound gets a namespace in which its directory has the path
 * that the profile allows. The host's own directory stays untouched, and the host's unmounts still propagate to the namespace.
 */
const ENTER_PROFILE_DIRECTORY = `
unshare="unshare --mount --propagation slave"
if grep -qs Y /sys/module/apparmor/parameters/enabled && [ -d ${PROFILE_DIRECTORY} ] && $unshare true 2> /dev/null; then
  exec $unshare sh -ec 'mount --no-mtab --bind . ${PROFILE_DIRECTORY}; cd ${PROFILE_DIRECTORY}; exec "$@"' sh "$@"
fi
exec "$@"`;

/** It opens every file itself, because AppArmor also checks the paths of inherited files. Closing its output signals that it is waiting. */
const START = `
exec 9>> lock < /dev/null > /dev/null
flock -w "$2" 9 || exit ${EXIT_LOCKED}
echo $$ > pid
exec "$1" -d -c ${OWN_DIRECTORY}/unbound.conf > log 2>&1`;

export class UnboundProcess {
  readonly directory: string;
  readonly #signal: AbortSignal;

  constructor(directory: string, signal: AbortSignal) {
    this.directory = directory;
    this.#signal = signal;
  }

  async writeConfig(config: string): Promise<void> {
    const path = join(this.directory, "unbound.conf");
    // Unbound rejects a configuration that includes files from a missing directory.
    await makeDirectory(join(this.directory, VIEWS_DIRECTORY), 0o755);
    // It reloads the file as its own user.
    await replaceFile(path, config, { mode: 0o644 });
  }

  async isRunning(): Promise<boolean> {
    return (await this.command("status").catch(() => "")) !== "";
  }

  /** `launcher` is a command that runs its arguments, such as `unshare --net`. */
  async start(program: string, launcher: readonly string[] = []): Promise<void> {
    await this.#untilRunning(await this.#spawn(program, launcher, LOCK_SECONDS.start));
  }

  /** The successor already waits for the lock when the running Unbound is stopped. So the gap is short, even if the agent dies in it. */
  async restart(program: string): Promise<void> {
    const child = await this.#spawn(program, [], LOCK_SECONDS.restart);
    if (!hasEnded(child)) await this.command("stop").catch(() => {});
    await this.#untilRunning(child);
  }

  async command(command: string): Promise<string> {
    return (await this.commands([command]))[0]!;
  }

  /** Uses the protocol of unbound-control: a connection for each command. Unbound executes them in order, almost without a pause. */
  async commands(commands: readonly string[]): Promise<string[]> {
    await using directory = await open(this.directory, "r");
    using deadline = withDeadline(this.#signal, TIMEOUT_MS);
    const replies = commands.map((command) => {
      const socket = connect({ path: `/proc/self/fd/${directory.fd}/control`, signal: deadline.signal });
      socket.write(`UBCT1 ${command}\n`);
      return text(socket);
    });
    return await Promise.all(replies);
  }

  /** Resolves when the child asks for the lock, or has ended. */
  async #spawn(program: string, launcher: readonly string[], lockSeconds: number): Promise<ChildProcess> {
    this.#signal.throwIfAborted();
    const command = [...launcher, "sh", "-c", ENTER_PROFILE_DIRECTORY, "sh", "sh", "-c", START, "sh", program, String(lockSeconds)];
    const child = spawn("/bin/sh", ["-c", 'exec "$@" 2> log', "sh", ...command], {
      detached: true,
      stdio: ["ignore", "pipe", "ignore"],
      cwd: this.directory,
      env: { PATH: SYSTEM_PATH },
    });
    await once(child, "spawn");
    child.unref();
    using deadline = withDeadline(this.#signal, TIMEOUT_MS);
    await once(child.stdout.resume(), "end", { signal: deadline.signal });
    return child;
  }

  async #untilRunning(child: ChildProcess): Promise<void> {
    using deadline = withDeadline(this.#signal, TIMEOUT_MS);
    while (!hasEnded(child)) {
      if (await this.isRunning()) return;
      await delay(POLL_MS, deadline.signal);
    }
    if (child.exitCode === EXIT_LOCKED) {
      throw new MesarchError("unavailable", "Unbound does not respond", { remedy: `Kill the process in ${join(this.directory, "pid")}.` });
    }
    const logFile = join(this.directory, "log");
    const reason = firstError(await readFile(logFile, "utf8").catch(() => "")) || `it ended with ${child.signalCode ?? `status ${child.exitCode}`}`;
    throw new MesarchError("unavailable", `Unbound could not be started: ${reason}`, { remedy: remedyFor(reason, logFile) });
  }
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

function firstError(log: string): string {
  const line = log.split("\n").find((each) => !each.includes("] warning: ")) ?? "";
  return printable(line.replace(/^\[\d+\] \S+ /, "")).slice(0, 300);
}

function remedyFor(reason: string, logFile: string): string {
  if (reason.includes("unknown keyword")) return INSTALL_UNBOUND;
  if (reason.includes("in use")) return "No other program may listen on port 53 of all addresses. To find it, run: ss -lntup sport = :53";
  if (/Permission denied|not permitted/.test(reason)) {
    return `Look for a denial by AppArmor or SELinux in the kernel's log. With AppArmor, ${PROFILE_DIRECTORY} must exist, and the agent must be allowed to mount.`;
  }
  return `See ${logFile}.`;
}
