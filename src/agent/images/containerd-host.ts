/**
 * Finds or starts the containerd that stores an agent's images: the one named by an option, the host's, or the agent's own. The choice
 * is made when the first image is needed and is permanent, because that containerd then holds the files of tasks.
 *
 *     <directory>
 *     ├── containerd.sock     the socket of the agent's own containerd, or a symbolic link to the host's
 *     ├── config.toml, log    these and the following exist only for the agent's own containerd
 *     ├── lock, pid           the lock is held while containerd runs
 *     └── data, state
 */
import { spawn } from "node:child_process";
import { lstat, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { abortable, anySignal, type ScopedSignal, withDeadline } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { userEnvironment } from "../../util/programs/environment.ts";
import { Containerd, isContainerdDisconnect } from "./containerd.ts";
import { HostToolError } from "../util/host-tool-error.ts";

export interface ContainerdHostOptions {
  /** An absolute path. The directory is created on first use. */
  readonly directory: string;
  /** The socket of the containerd to use, or `own`. Default: the host's containerd if it responds, or else the agent's own. */
  readonly socket?: string | undefined;
  /** The socket of the host's containerd, which may not exist. */
  readonly hostSocket: string;
}

const CONNECT_TIMEOUT_MS = 5_000;
const START_TIMEOUT_MS = 30_000;
/** Linux limits the length of a socket path, and containerd appends a suffix to name its second socket. */
const MAX_SOCKET_BYTES = 107 - ".ttrpc".length;

/**
 * Starts containerd in the directory `$1`, or exits with 75 if another instance is running or starting. The lock belongs to the open
 * file, so only containerd holds it. The configuration is rewritten before each start. A private mount namespace hides the mounts that
 * containerd makes while unpacking, and removes them when it exits.
 * containerd applies its umask to the directories of layers, which every user of a container must be able to enter.
 */
const START = `
cd "$1" || exit
umask 022
exec 9>> lock
flock -n 9 || [ $? -ne 1 ] || exit 75
echo $$ > pid
exec > log 2>&1
exec unshare --mount --propagation slave containerd --config config.toml`;
const EXIT_LOCKED = 75;
const EXIT_NOT_FOUND = 127;

export class ContainerdHost implements AsyncDisposable {
  readonly #options: ContainerdHostOptions;
  readonly #socket: string;
  readonly #end = new AbortController();
  /** All clients, including those that were reported lost, because callers may still be using them. */
  readonly #clients = new DisposableStack();
  #current: Promise<Containerd> | undefined;

  constructor(options: ContainerdHostOptions) {
    this.#options = options;
    this.#socket = join(options.directory, "containerd.sock");
  }

  get #hasExplicitSocket(): boolean {
    return ![undefined, "own"].includes(this.#options.socket);
  }

  /** Whether a containerd has been chosen, so that it may hold images. */
  async isUsed(): Promise<boolean> {
    return this.#hasExplicitSocket || (await lstat(this.#socket).catch(() => undefined)) !== undefined;
  }

  /** Returns the shared client, and starts containerd if necessary. Rejects with `refused` or `unavailable`, or the signal's reason. */
  getClient(signal: AbortSignal): Promise<Containerd> {
    if (this.#current === undefined) {
      const current = this.#find().then((found) => this.#clients.use(found));
      this.#current = current;
      current.catch(() => this.#current === current && (this.#current = undefined));
    }
    return abortable(this.#current, signal);
  }

  /** Discards a client that stopped responding, so that the next caller reconnects. Several callers may report the same client. */
  async reportLost(containerd: Containerd): Promise<void> {
    if ((await this.#current?.catch(() => undefined)) === containerd) this.#current = undefined;
  }

  /** Closes the clients. containerd keeps running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort(new DOMException("the image store is shutting down", "AbortError"));
    await this.#current?.catch(() => {});
    this.#clients.dispose();
  }

  async #find(): Promise<Containerd> {
    this.#end.signal.throwIfAborted();
    const { socket, hostSocket, directory } = this.#options;
    if (this.#hasExplicitSocket) return this.#connect(socket!, "Start it, or specify another socket with --containerd.");
    const socketStat = await lstat(this.#socket).catch(() => undefined);
    if (socketStat?.isSymbolicLink())
      return this.#connect(this.#socket, `Start the host's containerd: it stores this agent's images, as recorded in ${this.#socket}.`);
    if (socketStat === undefined && socket === undefined && (await lstat(hostSocket).catch(() => undefined)) !== undefined) {
      const found = await this.#connect(hostSocket, "").catch(() => undefined);
      if (found !== undefined) {
        await makeDirectory(directory, 0o700);
        await symlink(hostSocket, this.#socket);
        return found;
      }
    }
    return this.#start();
  }

  async #connect(socket: string, remedy: string): Promise<Containerd> {
    using deadline = withDeadline(this.#end.signal, CONNECT_TIMEOUT_MS);
    try {
      return await Containerd.connect(socket, deadline.signal);
    } catch (cause) {
      this.#end.signal.throwIfAborted();
      if (cause instanceof MesarchError) throw cause;
      throw new HostToolError("unavailable", `containerd does not answer at ${printable(socket)}`, { remedy, cause });
    }
  }

  /** Starts the agent's own containerd, or connects to it if it is already running. */
  async #start(): Promise<Containerd> {
    const { directory } = this.#options;
    const [unusable] = /[:,\\]/.exec(directory) ?? [];
    const isLong = Buffer.byteLength(this.#socket) > MAX_SOCKET_BYTES;
    if (unusable !== undefined || isLong) {
      const why = isLong ? "its path is too long for a socket" : `its path contains "${unusable}"`;
      throw new HostToolError("refused", `images cannot be stored in ${directory}: ${why}`, {
        remedy: "Choose another --work-dir, or specify a containerd socket with --containerd.",
      });
    }
    if (process.getuid?.() !== 0) {
      throw new HostToolError("refused", "container images require the agent to run as root", {
        remedy: "Only root can mount the layers of an image.",
      });
    }
    await makeDirectory(directory, 0o700);
    await writeFile(join(directory, "config.toml"), configuration(directory), { mode: 0o600 });
    using deadline = withDeadline(this.#end.signal, START_TIMEOUT_MS);
    for (;;) {
      using attempt = spawnContainerd(directory);
      using combined = anySignal([deadline.signal, attempt.signal]);
      try {
        return await Containerd.connect(this.#socket, combined.signal);
      } catch (cause) {
        this.#end.signal.throwIfAborted();
        // containerd was killed, before or after it began to listen.
        if ((attempt.wasKilled || isContainerdDisconnect(cause)) && !deadline.signal.aborted) continue;
        const remedy = "Install containerd (Debian package containerd), or specify its socket with --containerd.";
        if (attempt.isMissing)
          throw new HostToolError("refused", "container images require containerd, which is not installed on this host", { remedy, cause });
        const lastLogLine = lastLine(await readFile(join(directory, "log"), "utf8").catch(() => ""));
        const why = lastLogLine || (cause as Error).message;
        throw new HostToolError("unavailable", `containerd could not be started: ${why}`, { remedy: `See ${join(directory, "log")}.`, cause });
      }
    }
  }
}

interface Attempt extends ScopedSignal {
  readonly wasKilled: boolean;
  readonly isMissing: boolean;
}

/** The signal fires when the process exits, unless it exits because another instance is already running. */
function spawnContainerd(directory: string): Attempt {
  const child = spawn("/bin/sh", ["-c", START, "sh", directory], {
    detached: true,
    stdio: "ignore",
    cwd: "/",
    env: userEnvironment(),
  });
  child.unref();
  const failed = new AbortController();
  const end = (status: number | null): unknown => status !== EXIT_LOCKED && failed.abort(new Error(`exited with status ${status}`));
  child.once("error", (error) => failed.abort(error)).once("exit", end);
  return {
    signal: failed.signal,
    get wasKilled() {
      return child.signalCode !== null;
    },
    get isMissing() {
      return child.exitCode === EXIT_NOT_FOUND;
    },
    [Symbol.dispose]: () => void child.off("exit", end),
  };
}

function lastLine(text: string): string {
  return printable(text.trim().split("\n").at(-1) ?? "").slice(0, 300);
}

/**
 * Configures containerd to store only images: it runs no containers and writes nothing outside its directory. Without
 * `imports`, containerd 2.4 would also load the settings of the host's own containerd.
 */
function configuration(directory: string): string {
  const path = (name: string): string => JSON.stringify(join(directory, name));
  return `version = 2
imports = []
root = ${path("data")}
state = ${path("state")}
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime", "io.containerd.internal.v1.opt", "io.containerd.internal.v1.restart", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[grpc]
address = ${path("containerd.sock")}
[debug]
level = "warn"
`;
}
