/**
 * Connects from inside a task's network namespace. Node cannot enter a namespace, so each connection is a short-lived relay process
 * that `nsenter` starts there. The relay only copies bytes: the agent resolves names and implements TLS and HTTP.
 *
 * A relay gets a port and IP addresses as arguments, and tries the addresses in order. It writes the one that accepted to descriptor 3,
 * and then copies between the socket and its standard streams until its input ends, which also happens when the agent dies.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { lookup } from "node:dns/promises";
import { existsSync } from "node:fs";
import { Duplex, type Readable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { abortable } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { SYSTEM_PATH } from "../../util/programs/environment.ts";
import { type Connection, type Connector, connectFromHost } from "./connection.ts";

/** The exit status of a relay that found no listener. Any other failure is the host's. */
const NOT_CONNECTED = 7;

const BASH_RELAY = `
  port=$1; shift
  for address; do
    exec 4<> "/dev/tcp/$address/$port" || continue
    echo "$address" >&3
    cat <&4 &
    exec >&-
    cat >&4
    kill %1
    wait
    exit 0
  done
  exit ${NOT_CONNECTED}`;

const NODE_RELAY = `
  const [port, ...addresses] = process.argv.slice(1);
  (function attempt() {
    const host = addresses.shift() ?? process.exit(${NOT_CONNECTED});
    const socket = net.connect({ host, port }).on("error", (error) => { console.error(error.message); attempt(); });
    socket.on("connect", () => {
      fs.writeSync(3, host);
      socket.removeAllListeners("error").on("error", () => {}).on("close", () => process.stdout.end());
      socket.pipe(process.stdout, { end: false });
      process.stdin.on("data", (data) => socket.write(data)).on("end", () => process.exit());
    });
  })();`;

/** Commands that start a relay. The one for bash costs a sixth of the other, which serves hosts without bash. */
export const RELAYS = {
  bash: ["bash", "--norc", "-c", BASH_RELAY, "relay"],
  node: [process.execPath, "-e", NODE_RELAY, "--"],
} as const;

const DIRECTORIES = SYSTEM_PATH.split(":");
const DEFAULT_RELAY = DIRECTORIES.some((directory) => existsSync(`${directory}/bash`)) ? RELAYS.bash : RELAYS.node;
const MAX_STDERR = 1_024;
/** A relay that has not exited this long after its input ended is blocked on a write, and is killed. */
const EXIT_TIMEOUT_MS = 1_000;

export interface TaskNamespace {
  readonly path: string;
  /** The task's own IP addresses. */
  readonly addresses: readonly string[];
}

/**
 * A connection to the loopback address falls back to the task's own addresses, for servers that bind only those.
 * If the namespace cannot be entered, the connection is made from the host to the task's first address.
 */
export function connectorIn({ path, addresses }: TaskNamespace, relay: readonly string[] = DEFAULT_RELAY): Connector {
  return async (host, port, signal) => {
    const resolved = (await abortable(lookup(host, { all: true }), signal)).map(({ address }) => address);
    const substitutes = addresses.filter((address) => resolved.includes(address.includes(":") ? "::1" : "127.0.0.1"));
    try {
      const { stream, address } = await openRelay([`--net=${path}`, ...relay, String(port), ...resolved, ...substitutes], signal);
      return resolved.includes(address) ? { stream } : { stream, substitute: address };
    } catch (error) {
      const [substitute] = substitutes;
      if (!(error instanceof MesarchError) || substitute === undefined) throw error;
      return { ...(await connectFromHost(substitute, port, signal)), substitute };
    }
  };
}

/** The environment of `nsenter` and the program that it starts. */
export function toolEnvironment(): NodeJS.ProcessEnv {
  return { PATH: [...DIRECTORIES, process.env["PATH"] ?? []].flat().join(":") };
}

let lastStart: Promise<void> = Promise.resolve();

/** Rejects with `unavailable` if the relay did not get as far as connecting. */
async function openRelay(args: readonly string[], signal: AbortSignal): Promise<{ stream: Connection["stream"]; address: string }> {
  // Starting a process blocks the event loop for some milliseconds, so checks that are due together start one in each turn.
  await (lastStart = lastStart.then(() => nextTurn()));
  signal.throwIfAborted();
  const env = toolEnvironment();
  const relay = spawn("nsenter", args, { cwd: "/", env, stdio: ["pipe", "pipe", "pipe", "pipe"], detached: true });
  try {
    const address = await connectedAddress(relay, signal);
    return { stream: streamOf(relay), address };
  } catch (error) {
    kill(relay);
    throw error;
  }
}

async function connectedAddress(relay: ChildProcess, signal: AbortSignal): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const failure = (reason: string): MesarchError => new MesarchError("unavailable", `cannot enter the task's network: ${printable(reason)}`);
  let stderr = "";
  relay.on("error", (error) => reject(failure(error.message)));
  relay.once("close", (status) => {
    // bash prefixes the system's message with its own name, a line number and a path.
    const reason = stderr.split("\n", 1)[0]!.split(": ").at(-1)!;
    reject(status === NOT_CONNECTED ? new Error(printable(reason)) : failure(stderr.trim() || `status ${status}`));
  });
  // A process that could not be started for lack of descriptors has no streams.
  relay.stderr?.on("data", (data: Buffer) => (stderr = (stderr + data.toString()).slice(0, MAX_STDERR)));
  (relay.stdio?.[3] as Readable | undefined)?.on("data", (data: Buffer) => resolve(data.toString().trim()));
  return abortable(promise, signal);
}

function streamOf(relay: ChildProcess): Duplex {
  const [input, output] = [relay.stdin!, relay.stdout!];
  const stream = new Duplex({
    read: () => void output.resume(),
    // A server may answer and close without reading the request. The reader finds out either way.
    write: (data: Buffer, _, done) => void input.write(data, () => done()),
    destroy: (error, done) => {
      input.destroy();
      output.destroy();
      const timer = setTimeout(() => kill(relay), EXIT_TIMEOUT_MS).unref();
      relay.once("exit", () => clearTimeout(timer));
      done(error);
    },
  });
  input.on("error", () => {});
  output.on("error", (error) => stream.destroy(error));
  output.on("data", (data: Buffer) => void (stream.push(data) || output.pause())).on("end", () => stream.push(null));
  return stream;
}

/** Kills the relay's process group. Its id cannot have been reused while the relay has not been reaped. */
function kill({ pid, exitCode, signalCode }: ChildProcess): void {
  if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, "SIGKILL");
}
