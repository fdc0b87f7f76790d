/** Nested and standalone containers that are launched through the agent's API (Mesos 13.2). */
import type { Consumer } from "../../util/base/shares.ts";
import type { Response_WaitContainer } from "../../wire/gen/mesos/v1/agent/agent.ts";
import type { CommandInfo, ContainerInfo, Resource, ResourceStatistics, Value_Scalar } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ChannelRequest } from "../model/task-channel.ts";
import type { TaskChannel } from "./task-channels.ts";
import type { WindowSize } from "./containers.ts";
import type { RunOutput } from "./interactive-runs.ts";

export interface ContainerLaunchRequest {
  /** See `containerName`. */
  readonly name: string;
  readonly command: CommandInfo;
  readonly container: ContainerInfo | undefined;
  readonly resources: readonly Resource[];
  readonly limits: Readonly<Record<string, Value_Scalar>>;
  /** The caller is the task's framework or executor, so it cannot become root in a restricted task, whatever user it names. */
  readonly isBoundByGrant?: boolean;
  /** The container counts for this consumer's share (13.17). Absent for anonymous callers. */
  readonly consumer?: Consumer;
}

export interface TaskChannelRequest extends Pick<ContainerLaunchRequest, "consumer"> {
  /** The run of a task. */
  readonly runId: string;
  readonly request: ChannelRequest;
}

export interface ContainerSummary {
  readonly name: string;
  readonly isStandalone: boolean;
  readonly pid: number | undefined;
  readonly usage: ResourceStatistics | undefined;
}

/** `exitStatus` is a wait(2) status. The other fields are set only if the container exceeded a limit. Empty if the outcome is unknown. */
export type ContainerExit = Response_WaitContainer;

/** The position of a container in the nesting hierarchy, whether or not it has been launched. */
export interface ContainerLocation {
  readonly isKnown: boolean;
  /** The run id of the task that owns or encloses the container, or undefined if there is no such task. */
  readonly task: string | undefined;
  /** Whether this is the task's own container. */
  readonly isTask: boolean;
  /** The default user for commands in the container. Undefined means the task's user. */
  readonly user: string | undefined;
}

/** A client's handle on a container's input. There is one writer at a time; dispose the handle to admit the next one. */
export interface ContainerInput extends Disposable {
  readonly isTerminal: boolean;
  write(data: Uint8Array): Promise<void>;
  resize(size: WindowSize): Promise<void>;
  /** Closes the input permanently. */
  end(): void;
}

/** Methods reject with a `MesarchError`, whose code is `not_found` for an unknown or removed container. */
export interface LaunchedContainers {
  /** Returns false if a container of that name is still running. Rejects if the request is invalid or the host cannot run it. */
  launch(request: ContainerLaunchRequest): Promise<boolean>;
  /** Like `launch`, for a container that ends when its output is no longer read. */
  session(request: ContainerLaunchRequest, signal: AbortSignal): Promise<AsyncIterable<RunOutput> | undefined>;
  /** Opens a channel to a port or the files of a task. It closes when the signal aborts, or soon after the task has ended. */
  channel(request: TaskChannelRequest, signal: AbortSignal): Promise<TaskChannel>;
  /** Resolves when the container has ended, or with an empty result when the signal aborts. */
  wait(name: string, signal: AbortSignal): Promise<ContainerExit>;
  /** Returns false if the container has already ended. */
  kill(name: string, signal: number): Promise<boolean>;
  /** Removes the container and its files. Succeeds for a nested container that is already gone. Rejects with `conflict` while it runs. */
  remove(name: string): Promise<void>;
  /** Lists the running containers, except those of tasks. */
  list(): Promise<ContainerSummary[]>;
  /** Rejects with `conflict` while another client is attached, and with `unavailable` if the container accepts no input. */
  input(name: string): Promise<ContainerInput>;
  /** Streams the output from now on. Rejects with `unavailable` if the output cannot be attached to. */
  output(name: string, signal: AbortSignal): Promise<AsyncIterable<RunOutput>>;
  /** Resolves when the container has ended and all requested output has been sent, or when the signal aborts. */
  over(name: string, signal: AbortSignal): Promise<void>;
  placeOf(name: string): ContainerLocation;
  /** Returns the run id of the task that encloses the launched container with this run id, or undefined if there is none or it is unknown. */
  taskOf(runId: string): string | undefined;
}
