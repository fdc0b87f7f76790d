/** Containers that are launched through the agent's API, in those of tasks or by themselves (Mesos 13.2). */
import type { Consumer } from "../base/shares.ts";
import type { Response_WaitContainer } from "../wire/gen/mesos/v1/agent/agent.ts";
import type { CommandInfo, ContainerInfo, Resource, ResourceStatistics, Value_Scalar } from "../wire/gen/mesos/v1/mesos.ts";
import type { WindowSize } from "./containers.ts";
import type { RunOutput } from "./open-runs.ts";

export interface ContainerOrder {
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

export interface ContainerSeen {
  readonly name: string;
  readonly isStandalone: boolean;
  readonly pid: number | undefined;
  readonly usage: ResourceStatistics | undefined;
}

/** `exitStatus` as wait(2) tells it; the rest is there only if it was ended for what it took. Empty if all is lost. */
export type ContainerEnd = Response_WaitContainer;

/** Where a container lies, or would if it were launched. */
export interface Place {
  readonly isKnown: boolean;
  /** The run of the task in whose container it lies, or whose it is; undefined: it belongs to none. */
  readonly task: string | undefined;
  /** It is the task's own. */
  readonly isTask: boolean;
  /** As whom commands run there that name nobody; undefined: as the task. */
  readonly user: string | undefined;
}

/** What a client writes to a container. One at a time: disposing lets the next have its turn. */
export interface ContainerInput extends Disposable {
  readonly isTerminal: boolean;
  write(data: Uint8Array): Promise<void>;
  resize(size: WindowSize): Promise<void>;
  /** The end of the input, for good. */
  end(): void;
}

/** Rejections are `MesarchError`s: `not_found` for a container that is not known, or no longer. */
export interface LaunchedContainers {
  /** False if one of that name goes on. Rejects with what is wrong with the order, or with the host. */
  launch(order: ContainerOrder): Promise<boolean>;
  /** The same, for one that ends when its output is no longer read. */
  session(order: ContainerOrder, signal: AbortSignal): Promise<AsyncIterable<RunOutput> | undefined>;
  /** Resolves when it has ended, or with nothing when the signal fires. */
  wait(name: string, signal: AbortSignal): Promise<ContainerEnd>;
  /** False if it has ended. */
  kill(name: string, signal: number): Promise<boolean>;
  /** With all that it wrote; of one in another container also if it is not there any more. Rejects with `conflict` while it runs. */
  remove(name: string): Promise<void>;
  /** Those that run, without those of tasks. */
  list(): Promise<ContainerSeen[]>;
  /** Rejects with `conflict` while somebody else writes, `unavailable` where nobody can. */
  input(name: string): Promise<ContainerInput>;
  /** From now on. Rejects with `unavailable` where there is none to be had. */
  output(name: string, signal: AbortSignal): Promise<AsyncIterable<RunOutput>>;
  /** Resolves when it has ended and all that was asked of its output is sent, or when the signal fires. */
  over(name: string, signal: AbortSignal): Promise<void>;
  placeOf(name: string): Place;
  /** The run of the task in whose container this run of a launched one lies; undefined: in none, or nobody knows. */
  taskOf(runId: string): string | undefined;
}
