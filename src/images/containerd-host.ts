/**
 * The containerd that keeps an agent's images: the one that an option names, or the host's, or one of the agent's own. What was
 * decided when the first image was wanted holds for good, since the files of tasks are there:
 *
 *     <directory>
 *     ├── containerd.sock     of its own; a link: to that of the host
 *     ├── config.toml, log    of its own, as the rest
 *     ├── lock, pid           held while it runs
 *     └── data, state
 */
import { spawn } from "node:child_process";
import { lstat, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { abortable, anySignal, type ScopedSignal, withDeadline } from "../async/abort.ts";
import { MesarchError } from "../base/errors.ts";
import { withoutSettings } from "../base/without-settings.ts";
import { printable } from "../base/printable.ts";
import { makeDirectory } from "../files/make-directory.ts";
import { Containerd, isGone } from "./containerd.ts";

export interface ContainerdHostOptions {
  /** Absolute; made when it is needed. */
  readonly directory: string;
  /** Socket of the one to use, or `own`. Default: as above. */
  readonly socket?: string | undefined;
  /** Where the host's own listens, if it has one. */
  readonly hostSocket: string;
}

const ANSWER_MS = 5_000;
const START_MS = 30_000;
/** Of an address of a socket, to Linux; it adds a suffix for another one. */
const MAX_SOCKET_BYTES = 107 - ".ttrpc".length;

/**
 * `$1`: its directory. The lock belongs to the open file, and so to containerd and nobody else. What it was started with is
 * written anew each time. What it mounts while it unpacks is seen by nobody else, and ends with it. Status 75: another one runs, or is about to.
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
const TAKEN = 75;
const MISSING = 127;

export class ContainerdHost implements AsyncDisposable {
  readonly #options: ContainerdHostOptions;
  readonly #socket: string;
  readonly #end = new AbortController();
  /** Also those that were lost, as long as somebody may speak to them. */
  readonly #found = new DisposableStack();
  #current: Promise<Containerd> | undefined;

  constructor(options: ContainerdHostOptions) {
    this.#options = options;
    this.#socket = join(options.directory, "containerd.sock");
  }

  get #isNamed(): boolean {
    return ![undefined, "own"].includes(this.#options.socket);
  }

  /** Whether there ever was an image here. */
  async isUsed(): Promise<boolean> {
    return this.#isNamed || (await lstat(this.#socket).catch(() => undefined)) !== undefined;
  }

  /** The same for all; started if need be. Rejects with `refused` or `unavailable`, or the signal's reason. */
  reach(signal: AbortSignal): Promise<Containerd> {
    if (this.#current === undefined) {
      const current = this.#find().then((found) => this.#found.use(found));
      this.#current = current;
      current.catch(() => this.#current === current && (this.#current = undefined));
    }
    return abortable(this.#current, signal);
  }

  /** It does not answer any more: the next one who wants it looks for it again. Others may still be finding that out. */
  async lost(containerd: Containerd): Promise<void> {
    if ((await this.#current?.catch(() => undefined)) === containerd) this.#current = undefined;
  }

  /** It goes on. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort(new DOMException("the image store is shutting down", "AbortError"));
    await this.#current?.catch(() => {});
    this.#found.dispose();
  }

  async #find(): Promise<Containerd> {
    this.#end.signal.throwIfAborted();
    const { socket, hostSocket, directory } = this.#options;
    if (this.#isNamed) return this.#connect(socket!, "Start it, or specify another socket with --containerd.");
    const ours = await lstat(this.#socket).catch(() => undefined);
    if (ours?.isSymbolicLink())
      return this.#connect(this.#socket, `Start the host's containerd: it stores this agent's images, as recorded in ${this.#socket}.`);
    if (ours === undefined && socket === undefined && (await lstat(hostSocket).catch(() => undefined)) !== undefined) {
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
    using patience = withDeadline(this.#end.signal, ANSWER_MS);
    try {
      return await Containerd.connect(socket, patience.signal);
    } catch (cause) {
      this.#end.signal.throwIfAborted();
      if (cause instanceof MesarchError) throw cause;
      throw new MesarchError("unavailable", `containerd does not answer at ${printable(socket)}`, { remedy, cause });
    }
  }

  /** Or finds the one that runs. */
  async #start(): Promise<Containerd> {
    const { directory } = this.#options;
    const [unusable] = /[:,\\]/.exec(directory) ?? [];
    const isLong = Buffer.byteLength(this.#socket) > MAX_SOCKET_BYTES;
    if (unusable !== undefined || isLong) {
      const why = isLong ? "its path is too long for a socket" : `its path contains "${unusable}"`;
      throw new MesarchError("refused", `images cannot be stored in ${directory}: ${why}`, {
        remedy: "Choose another --work-dir, or specify a containerd socket with --containerd.",
      });
    }
    if (process.getuid?.() !== 0) {
      throw new MesarchError("refused", "container images require the agent to run as root", {
        remedy: "Only root can mount the layers of an image.",
      });
    }
    await makeDirectory(directory, 0o700);
    await writeFile(join(directory, "config.toml"), configuration(directory), { mode: 0o600 });
    using patience = withDeadline(this.#end.signal, START_MS);
    for (;;) {
      using attempt = spawnContainerd(directory);
      using either = anySignal([patience.signal, attempt.signal]);
      try {
        return await Containerd.connect(this.#socket, either.signal);
      } catch (cause) {
        this.#end.signal.throwIfAborted();
        // Somebody ended it, before or after it listened.
        if ((attempt.wasKilled || isGone(cause)) && !patience.signal.aborted) continue;
        const remedy = "Install containerd (Debian package containerd), or specify its socket with --containerd.";
        if (attempt.isMissing)
          throw new MesarchError("refused", "container images require containerd, which is not installed on this host", { remedy, cause });
        const said = lastLine(await readFile(join(directory, "log"), "utf8").catch(() => ""));
        const why = said || (cause as Error).message;
        throw new MesarchError("unavailable", `containerd could not be started: ${why}`, { remedy: `See ${join(directory, "log")}.`, cause });
      }
    }
  }
}

interface Attempt extends ScopedSignal {
  readonly wasKilled: boolean;
  readonly isMissing: boolean;
}

/** The signal fires if it ends, unless that is because another one runs already. */
function spawnContainerd(directory: string): Attempt {
  const child = spawn("/bin/sh", ["-c", START, "sh", directory], {
    detached: true,
    stdio: "ignore",
    cwd: "/",
    env: withoutSettings(process.env, "MESARCH_", "OTEL_"),
  });
  child.unref();
  const failed = new AbortController();
  const end = (status: number | null): unknown => status !== TAKEN && failed.abort(new Error(`exited with status ${status}`));
  child.once("error", (error) => failed.abort(error)).once("exit", end);
  return {
    signal: failed.signal,
    get wasKilled() {
      return child.signalCode !== null;
    },
    get isMissing() {
      return child.exitCode === MISSING;
    },
    [Symbol.dispose]: () => void child.off("exit", end),
  };
}

function lastLine(text: string): string {
  return printable(text.trim().split("\n").at(-1) ?? "").slice(0, 300);
}

/** Nothing but images: no containers, and nothing outside its directory. */
function configuration(directory: string): string {
  const path = (name: string): string => JSON.stringify(join(directory, name));
  return `version = 2
root = ${path("data")}
state = ${path("state")}
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime", "io.containerd.internal.v1.opt", "io.containerd.internal.v1.restart", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[grpc]
address = ${path("containerd.sock")}
[debug]
level = "warn"
`;
}
