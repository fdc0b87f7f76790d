/**
 * Connects to a port of a task. A short-lived process enters the task's network, becomes its user, connects, and passes the socket
 * to the agent. A socket keeps the namespace and the user that created it, so every firewall rule treats it as the task's own.
 */
import { Socket } from "node:net";
import { abortable, onAbort, withDeadline } from "../../../util/async/abort.ts";
import { scaled } from "../../../util/async/timeout.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import type { TaskChannel } from "../../../core/interfaces/task-channels.ts";
import { HELPER_NODE } from "../host/helper-node.ts";
import { startHelper } from "./helper-process.ts";
import type { TaskContext } from "./task-context.ts";

const TIMEOUT_MS = 10_000;
const MAX_ADDRESSES = 16;

/**
 * Tries loopback, and then the other addresses of the namespace, for a server that binds only one of those. It sends the code of the
 * first error if none accepts. The socket is paused, because the greeting of a server would be lost if this process read it.
 */
const CONNECTOR = `
  const { port, user } = JSON.parse(process.argv[1]);
  if (user) { process.setgroups(user.groups); process.setgid(user.gid); process.setuid(user.uid); }
  process.on("disconnect", () => process.exit());
  const own = Object.values(os.networkInterfaces()).flat().filter((each) => !each.scopeid).map((each) => each.address);
  const addresses = [...new Set(["127.0.0.1", ...own])].slice(0, ${MAX_ADDRESSES});
  (function attempt(code) {
    const host = addresses.shift();
    if (host === undefined) return process.send(code, () => process.disconnect());
    const socket = net.connect({ host, port }).pause().on("error", (error) => attempt(code ?? error.code));
    socket.on("connect", () => process.send("connected", socket, () => process.disconnect()));
  })();`;

export async function connectToTask({ user, network }: TaskContext, port: number, signal: AbortSignal): Promise<TaskChannel> {
  signal.throwIfAborted();
  const enter = network === undefined ? [] : ["nsenter", `--net=${network}`];
  const { child, failure } = startHelper([...enter, ...HELPER_NODE, "-e", CONNECTOR, "--", JSON.stringify({ port, user })], ["ipc"]);
  const { promise, resolve, reject } = Promise.withResolvers<TaskChannel>();
  child.once("message", (code, socket) => {
    if (socket instanceof Socket) resolve(channelOf(socket, port, signal));
    else if (code === "ECONNREFUSED") reject(new MesarchError("not_found", `nothing listens on port ${port}`));
    else reject(new MesarchError("conflict", `the task cannot connect to its port ${port} (${JSON.stringify(code)})`));
  });
  void failure.then((reason) => reject(new MesarchError("unavailable", `the agent cannot enter the task's network: ${reason}`)));
  using deadline = withDeadline(signal, scaled(TIMEOUT_MS));
  try {
    return await abortable(promise, deadline.signal);
  } catch (error) {
    if (signal.aborted || !deadline.signal.aborted) throw error;
    throw new MesarchError("timed_out", `port ${port} did not accept the connection within ${TIMEOUT_MS / 1000} s`);
  } finally {
    child.kill("SIGKILL");
  }
}

function channelOf(socket: Socket, port: number, signal: AbortSignal): TaskChannel {
  socket.allowHalfOpen = true;
  socket.setNoDelay(true).on("error", () => {});
  // A reset shows the server that its input is incomplete.
  onAbort(signal, () => void (socket.writableEnded || socket.destroyed ? socket.destroy() : socket.resetAndDestroy()));
  const broken = (): MesarchError => new MesarchError("unavailable", `the connection to port ${port} was reset`);
  async function* output(): AsyncGenerator<Uint8Array, void> {
    try {
      yield* socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
    } catch {
      throw broken();
    }
  }
  return {
    output: output(),
    write: (data) => new Promise((resolve, reject) => void socket.write(data, (error) => (error ? reject(broken()) : resolve()))),
    end: () => void socket.end(),
  };
}
