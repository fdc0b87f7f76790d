/** Connects to the ports of running tasks and copies their files, with the rights of each task. */
import type { Consumer } from "../../util/base/shares.ts";
import type { ChannelRequest } from "../model/task-channel.ts";
import type { RunSpec } from "./containers.ts";

/** It is closed by the signal with which it was opened. */
export interface TaskChannel {
  /** Ends when the other side has finished writing. It may still read. */
  readonly output: AsyncIterable<Uint8Array>;
  /** Resolves when there is room for more. */
  write(data: Uint8Array): Promise<void>;
  /** Ends the input. The output continues. */
  end(): void;
}

export interface ChannelTarget extends Pick<RunSpec, "runId" | "sandbox" | "user" | "grant"> {
  /** Whether this port of the host is allocated to the task. */
  readonly holdsPort?: ((port: number) => boolean) | undefined;
}

export interface TaskChannels {
  /** The channel counts for the consumer's share until the signal has closed it. Rejects with a `MesarchError`. */
  open(target: ChannelTarget, request: ChannelRequest, consumer: Consumer, signal: AbortSignal): Promise<TaskChannel>;
}
