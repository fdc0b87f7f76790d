/** Opens channels to the tasks of this host, and divides them among the callers (13.17). */
import { abortable, onAbort } from "../../../util/async/abort.ts";
import { KeyedQueue } from "../../../util/async/keyed-queue.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { type Consumer, Shares } from "../../../util/base/shares.ts";
import type { ChannelTarget, TaskChannel, TaskChannels } from "../../../core/interfaces/task-channels.ts";
import type { ChannelRequest } from "../../../core/model/task-channel.ts";
import type { CommandHost } from "../plan-command.ts";
import { connectToTask } from "./connect.ts";
import { type CopyChannel, copyWithTask } from "./copy.ts";
import { contextOf } from "./task-context.ts";

export interface ChannelHost extends CommandHost {
  /** Returns the ports of the host on which a run listens. */
  readonly portsOf: (runId: string) => Promise<readonly number[]>;
}

/** A connection holds two sockets and their buffers. A copy holds a process of about 50 MB, and so does a connection while it starts. */
const CAPACITY = { connections: 400, copies: 12, starts: 16 };

const NO_DATA: TaskChannel = { output: { async *[Symbol.asyncIterator]() {} }, write: async () => {}, end: () => {} };

export class ProcessChannels implements TaskChannels {
  readonly #host: ChannelHost;
  readonly #shares = { connections: new Shares(CAPACITY.connections), copies: new Shares(CAPACITY.copies), starts: new Shares(CAPACITY.starts) };
  /** Each caller starts one helper at a time. */
  readonly #starts = new KeyedQueue();

  constructor(host: ChannelHost) {
    this.#host = host;
  }

  async open(target: ChannelTarget, request: ChannelRequest, consumer: Consumer, signal: AbortSignal): Promise<TaskChannel> {
    const pool = "port" in request ? "connections" : "copies";
    if (!this.#shares[pool].tryAcquire(consumer)) {
      throw new MesarchError("exhausted", `this caller has too many ${pool} open on this agent`, { remedy: "End some, and try again." });
    }
    const opening = this.#starts.run(consumer.key, async () => {
      const { starts } = this.#shares;
      if (!starts.tryAcquire(consumer)) {
        throw new MesarchError("unavailable", "this agent is starting too many connections and copies", { remedy: "Try again in a moment." });
      }
      return this.#start(target, request, signal).finally(() => starts.release(consumer));
    });
    const release = (): void => this.#shares[pool].release(consumer);
    // A helper counts until it has ended, so a caller cannot pile them up by disconnecting.
    onAbort(signal, () => void opening.then((channel) => ("ended" in channel ? channel.ended : undefined)).then(release, release));
    return abortable(opening, signal);
  }

  async #start(target: ChannelTarget, request: ChannelRequest, signal: AbortSignal): Promise<TaskChannel | CopyChannel> {
    signal.throwIfAborted();
    const { controlGroups, portsOf } = this.#host;
    const { runId, holdsPort } = target;
    const context = await contextOf(this.#host, target);
    if (!("port" in request)) return copyWithTask(context, request, controlGroups?.has(runId) === true ? controlGroups.limitedBy(runId) : [], signal);
    const { port } = request;
    // On the host's network, any other port is another program's.
    if (context.network === undefined && holdsPort?.(port) !== true && !(await portsOf(runId)).includes(port)) {
      throw new MesarchError("invalid", `the task is on the host's network, and port ${port} is not one of its own`, {
        remedy: "Name a port of its definition, or one on which it listens.",
      });
    }
    return request.kind === "check" ? NO_DATA : connectToTask(context, port, signal);
  }
}
