/** Everything that can happen to an agent. One machine lives as long as the agent's process. */
import type { AssertAssignable, WithoutFunctions } from "../../util/base/plain-data.ts";
import type { Storage } from "../interfaces/checkpoint.ts";
import type { ListeningSocket, ProbeResult } from "../interfaces/checks.ts";
import type { RunState } from "../interfaces/containers.ts";
import type { LeftoverRun } from "../interfaces/leftovers.ts";
import type { CopyReport } from "../model/volumes/copy-tasks.ts";
import type { ImageFacts } from "../model/images/image-facts.ts";
import type { Call } from "../../wire/gen/mesos/v1/executor/executor.ts";
import type { NetworkInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { MasterBatch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { CheckKind, ConnectionId } from "./state.ts";

/** Numbers a stream to a master within this process; never used twice. */
export type LinkId = number;

export type Input =
  /** First of all, once: by run id, what became of every run this agent, or one before it, ever asked for (8.4). */
  | { readonly kind: "started"; readonly runs: ReadonlyMap<string, RunState>; readonly evicted?: readonly DaemonPortTaken[] | undefined }
  | { readonly kind: "linkOpened"; readonly link: LinkId }
  | { readonly kind: "linkClosed"; readonly link: LinkId }
  | { readonly kind: "fromMaster"; readonly link: LinkId; readonly batch: MasterBatch }
  | { readonly kind: "runChanged"; readonly runId: string; readonly state: RunState }
  /** A run has networks of its own, and is about to be started or is found again. */
  | { readonly kind: "networksJoined"; readonly runId: string; readonly networks: readonly NetworkInfo[] }
  /** The run of a service's instance has its image, and is about to be started or is found again. */
  | { readonly kind: "imageRead"; readonly runId: string; readonly facts: ImageFacts }
  /** The pull of a run's image waits for other pulls. */
  | { readonly kind: "imageAwaited"; readonly runId: string; readonly message: string }
  /** The report of a task with a copy instruction. `send`: whether it causes an update of its own, or waits for the next one (21.9). */
  | { readonly kind: "copyReported"; readonly runId: string; readonly report: CopyReport; readonly send: "never" | "ifChanged" | "always" }
  /** Something in the run listens on ports of the host that its tasks do not hold, for which it is to end. */
  | { readonly kind: "portsTaken"; readonly runId: string; readonly ports: readonly number[] }
  | DaemonPortTaken
  /** A `start` was carried out: a monitor is on its way to the start mark. */
  | { readonly kind: "spawned"; readonly runId: string }
  /** A `start` came to nothing, and spawned nothing. `isInvalid`: for what the task asks for, so that it always would here. */
  | { readonly kind: "startFailed"; readonly runId: string; readonly reason: string; readonly isInvalid: boolean }
  /** What its command names in `uris` could not be brought into the sandbox, so nothing was started. */
  | { readonly kind: "fetchFailed"; readonly runId: string; readonly reason: string }
  /** Its image or its networks could not be made ready, so nothing was started. */
  | {
      readonly kind: "provisionFailed";
      readonly runId: string;
      readonly reason: string;
      readonly isHung?: boolean;
      readonly isHostFault?: true;
      readonly lacksImages?: true;
    }
  /** A task was not sent to its custom executor, because its volumes could not be put into the executor's sandbox. */
  | { readonly kind: "attachFailed"; readonly launchId: string; readonly reason: string }
  /** Answer to `cancel`: `won` if the run will never start. */
  | { readonly kind: "cancelled"; readonly runId: string; readonly won: boolean }
  /** SUBSCRIBE of an executor, on a stream that is open. */
  | { readonly kind: "executorSubscribed"; readonly connection: ConnectionId; readonly call: Call }
  /** Any other call that says something, answered by `executorReply`. */
  | { readonly kind: "executorCall"; readonly token: number; readonly call: Call }
  | { readonly kind: "executorClosed"; readonly connection: ConnectionId }
  /** What a check, or health check, of a task has found. */
  | { readonly kind: "checked"; readonly launchId: string; readonly which: CheckKind; readonly finding: ProbeResult }
  /** The listening TCP sockets in a task's network. */
  | { readonly kind: "scanned"; readonly launchId: string; readonly sockets: readonly ListeningSocket[]; readonly otherPorts?: readonly number[] }
  /** Answers `changeVolumes`. `warning` describes a volume that could not be created or resized, or is empty. */
  | { readonly kind: "volumesChanged"; readonly uuid: string; readonly warning: string }
  /** The runs of earlier agents that this host still has (8.20). */
  | { readonly kind: "leftovers"; readonly runs: readonly LeftoverRun[] }
  | { readonly kind: "subnetLost"; readonly subnet: number }
  /** The host has a fault or a failed disk, or no longer has one (8.17). */
  | { readonly kind: "fault"; readonly on: boolean; readonly isDiskFailed?: boolean | undefined }
  /** Answers `killWithoutDisk`. */
  | { readonly kind: "killedWithoutDisk"; readonly runId: string }
  /** The time until the cloud stops this host, or undefined if there is no preemption notice. */
  | { readonly kind: "preemption"; readonly remainingMs: number | undefined }
  | { readonly kind: "storage"; readonly storage: Storage }
  /** The clock reached `nextDeadline()`. */
  | { readonly kind: "deadline" };

/** Does not compile if an input contains a function. */
export type InputsArePlainData = AssertAssignable<Input, WithoutFunctions<Input>>;

/** The run is being killed, because it has a port of one of the host's daemons. */
export interface DaemonPortTaken {
  readonly kind: "daemonPortTaken";
  readonly runId: string;
  readonly port: number;
  /** Names the port and the daemon. */
  readonly description: string;
}
