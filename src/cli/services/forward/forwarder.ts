/** Carries local connections to the current instance of a service, each over its own channel to the instance's agent. */
import type { Socket } from "node:net";
import type { ChannelRequest } from "../../../core/model/task-channel.ts";
import type { TaskChannel } from "../../../core/interfaces/task-channels.ts";
import type { AgentContainers } from "../../../sdk/operator/agent-containers.ts";
import { abortable, anySignal, delay, withDeadline } from "../../../util/async/abort.ts";
import { scaled } from "../../../util/async/timeout.ts";
import { MesarchError, toMesarchError } from "../../../util/base/errors.ts";
import type { OpenAgent } from "../../task/task-session.ts";
import { reset, splice } from "./local-port.ts";
import type { ForwardedPort } from "./ports.ts";
import type { Target, Targets } from "./targets.ts";

export interface ForwarderOptions {
  readonly targets: Pick<Targets, "current">;
  readonly openAgent: OpenAgent;
  /** How long a connection waits for an instance. */
  readonly waitMs: number;
  /** Closes all connections. */
  readonly signal: AbortSignal;
  /** Called when a connection has failed. */
  readonly onProblem: (error: MesarchError) => void;
}

const RETRY_MS = 500;
/** Longer than the agent's own timeout for a connection. */
const OPEN_MS = 15_000;

export function isDenial({ code }: MesarchError): boolean {
  return code === "refused" || code === "unauthenticated";
}

export class Forwarder implements Disposable {
  readonly #options: ForwarderOptions;
  readonly #agents = new Map<string, Promise<AgentContainers>>();

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /** Rejects if the agent would refuse a connection. The program in the instance notices nothing. */
  async check(target: Target, port: ForwardedPort): Promise<void> {
    const closed = new AbortController();
    await this.#open(target, { kind: "check", port: port.remoteIn(target.instance.ports) }, closed.signal).finally(() => closed.abort());
  }

  /** Never rejects. */
  async serve(socket: Socket, port: ForwardedPort): Promise<void> {
    const closed = new AbortController();
    socket.on("error", () => closed.abort());
    using either = anySignal([this.#options.signal, closed.signal]);
    try {
      await splice(socket, await this.#connect(port, either.signal));
    } catch (error) {
      reset(socket);
      if (!either.signal.aborted) this.#options.onProblem(toMesarchError(error));
      closed.abort();
    }
  }

  [Symbol.dispose](): void {
    for (const agent of this.#agents.values()) {
      agent.then((containers) => containers[Symbol.dispose]()).catch(() => {});
    }
  }

  /** Repeats the attempt while no instance runs, or the instance is starting or stopping. Nothing has been sent until it succeeds. */
  async #connect(port: ForwardedPort, signal: AbortSignal): Promise<TaskChannel> {
    const { targets, waitMs } = this.#options;
    for (const endsAt = performance.now() + waitMs; ;) {
      let target: Target | undefined;
      try {
        target = await targets.current(signal);
        return await this.#open(target, { kind: "forward", port: port.remoteIn(target.instance.ports) }, signal);
      } catch (thrown) {
        const error = toMesarchError(thrown);
        const mayPass = target === undefined || !target.instance.isReady || error.code === "unavailable";
        if (isDenial(error) || !mayPass || performance.now() >= endsAt) throw error;
      }
      await delay(RETRY_MS, signal);
    }
  }

  async #open({ location: { agent, containerId } }: Target, request: ChannelRequest, signal: AbortSignal): Promise<TaskChannel> {
    const abandoned = new AbortController();
    using deadline = withDeadline(signal, scaled(OPEN_MS));
    const channel = this.#agentAt(agent).then((each) => each.channel(containerId, request, AbortSignal.any([signal, abandoned.signal])));
    try {
      return await abortable(channel, deadline.signal);
    } catch (error) {
      abandoned.abort();
      throw deadline.signal.aborted && !signal.aborted ? new MesarchError("unavailable", `the agent at ${agent} does not respond`) : error;
    }
  }

  #agentAt(address: string): Promise<AgentContainers> {
    const known = this.#agents.get(address);
    if (known !== undefined) return known;
    const opening = this.#options.openAgent(address);
    this.#agents.set(address, opening);
    opening.catch(() => this.#agents.delete(address));
    return opening;
  }
}
