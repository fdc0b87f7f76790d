/**
 * Everything that can happen to a leading master. One machine lives for one leadership: promotion makes it over the
 * folded tables, stepping down throws it away. Inputs are plain data: they can be logged, sent, recorded and replayed.
 */
import type { DiskSpace } from "../../model/volumes/disk-space.ts";
import type { AssertAssignable, WithoutFunctions } from "../../../util/base/plain-data.ts";
import type { DiskReport, Greeting, HostFault, LeftoverTasks, Report, TaskUpdate } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { PlainCaller } from "../../model/access/caller.ts";
import type { OperatorRequest } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { BatchMark, CallSpan, LeaderRecord, TaskRecord, TraceBaggage } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Instance, StoreCall } from "../../../wire/gen/mesarch/v1/store.ts";
import type { Call } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Call as MesosOrder } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { Acls } from "../../authorization/acls.ts";
import type { Policy } from "../../authorization/policy.ts";
import type { ClusterQuery } from "../../views/mesos/queries.ts";
import type { SnapshotCursor } from "../../views/queries.ts";
import type { Output } from "./output.ts";
import type { Compatibility } from "./settings.ts";
import type { ProbeOutcome } from "../../interfaces/host-prober.ts";
import type { NetworkClaim } from "../../../wire/gen/mesarch/v1/network.ts";

/** Numbers an agent's stream to this process; never used twice. */
export type SessionId = number;
/**
 * Names one subscription of a framework, whatever connections its calls come on: what Mesos calls its stream id. Random, as
 * whoever names it may call for the framework.
 */
export type SubscriptionId = string;
/** Names one call that waits for an answer. */
export type Token = number;

/** What a launch's row keeps of its trace. `call`: absent where nothing is traced. */
export type LaunchTrace = Pick<TaskRecord, "traceparent" | "call" | "traceBaggage">;

export type Input =
  /** SUBSCRIBE. Answered by SUBSCRIBED, or ERROR and `closeScheduler`. */
  | {
      readonly kind: "subscribe";
      readonly subscription: SubscriptionId;
      readonly caller: PlainCaller;
      readonly call: Call;
      /** Names the newest batch of which the client was told (9.6). */
      readonly told?: BatchMark | undefined;
      /** Present if the client is one of several instances of its framework (18.5). */
      readonly instance?: Instance | undefined;
    }
  /** A call of an active instance to its store. */
  | {
      readonly kind: "storeCall";
      readonly subscription: SubscriptionId;
      readonly caller: PlainCaller;
      readonly request: StoreCall;
      readonly token: Token;
    }
  /** An instance sent a heartbeat. `isPaused`: its stream is not read until the next such input, so no heartbeat can arrive (3.18). */
  | { readonly kind: "instanceAlive"; readonly subscription: SubscriptionId; readonly isPaused: boolean }
  /** The quota that etcd reported, which bounds the stores of frameworks (18.4). */
  | { readonly kind: "etcdQuota"; readonly bytes: number }
  /** Any other scheduler call. `subscription`: what its caller says that it belongs to; empty: nothing. */
  | {
      readonly kind: "call";
      readonly subscription: SubscriptionId;
      readonly caller: PlainCaller;
      readonly call: Call;
      readonly token: Token;
      readonly traceparent: string;
      /** Wall clock, milliseconds since 1970; told where calls are traced. */
      readonly receivedAt?: number | undefined;
      readonly callSpan?: CallSpan | undefined;
      readonly traceBaggage?: TraceBaggage | undefined;
    }
  /** Goes on with what a step before has left (13.8). `onFailure`: what whoever asked for it is told if that fails. */
  | {
      readonly kind: "rest";
      readonly work: string;
      readonly onFailure?: readonly Output[];
      /** Present if the work is an ACCEPT, whose later steps are counted and traced like its first. */
      readonly accept?: { readonly subscription: SubscriptionId; readonly traceparent: string };
    }
  /** The stream of events of a subscription ended. `ours`: we closed it or were stalled. `explicit`: its framework announced the close (10.5). */
  | { readonly kind: "schedulerClosed"; readonly subscription: SubscriptionId; readonly ours: boolean; readonly explicit?: true }
  /** Streams of agents wait for their sessions, or none waits any more (5.3). */
  | { readonly kind: "streamsWaiting"; readonly on: boolean }
  /** The session of a greeted stream begins. */
  | { readonly kind: "agentOpened"; readonly session: SessionId; readonly caller: PlainCaller; readonly greeting: Greeting }
  | { readonly kind: "agentReport"; readonly session: SessionId; readonly report: Report }
  | { readonly kind: "agentUpdate"; readonly session: SessionId; readonly update: TaskUpdate }
  | { readonly kind: "agentForgot"; readonly session: SessionId; readonly launchIds: readonly string[] }
  | { readonly kind: "agentOperationFinished"; readonly session: SessionId; readonly uuid: string; readonly warning: string }
  | { readonly kind: "agentNetworkClaim"; readonly session: SessionId; readonly claim: NetworkClaim }
  | { readonly kind: "agentLeftovers"; readonly session: SessionId; readonly groups: readonly LeftoverTasks[] }
  /** `deadlineMs` is undefined if the agent's host has no preemption notice (17.7). */
  | { readonly kind: "agentPreemption"; readonly session: SessionId; readonly deadlineMs: number | undefined }
  | {
      readonly kind: "agentPong";
      readonly session: SessionId;
      readonly sequence: number;
      readonly certificateDoubt?: string | undefined;
      readonly acceptsAnyIssuer?: boolean | undefined;
      readonly diskChecks?: number | undefined;
      readonly telemetryFailure?: string | undefined;
      readonly runtimeFailure?: string | undefined;
      readonly fillingDisks?: readonly DiskSpace[] | undefined;
      readonly fault?: HostFault | undefined;
      readonly disks?: DiskReport | undefined;
      readonly agentId?: string | undefined;
    }
  | {
      readonly kind: "agentEpochRefused";
      readonly session: SessionId;
      readonly storedGeneration: number;
      readonly storedRevision: number;
      readonly actedOn?: BatchMark | undefined;
    }
  | {
      readonly kind: "agentMessage";
      readonly session: SessionId;
      readonly frameworkId: string;
      readonly executorId: string;
      readonly data: Uint8Array;
    }
  /** It has taken all that was said before `whenRead`. */
  | { readonly kind: "agentRead"; readonly session: SessionId }
  | { readonly kind: "agentClosed"; readonly session: SessionId }
  /** All agents that most of their peers cannot reach in the cluster network (29.4). */
  | { readonly kind: "networkCutOff"; readonly agentIds: readonly string[] }
  /** The result of a `probeHost`. */
  | { readonly kind: "hostProbed"; readonly agentId: string; readonly outcome: ProbeOutcome }
  /** Another master reaches far more agents than this leader, or no longer does (2.16). */
  | { readonly kind: "outreached"; readonly on: boolean }
  /** An operator's question or order, already known to be for the leader. */
  | {
      readonly kind: "operator";
      readonly token: Token;
      readonly caller: PlainCaller;
      readonly request: OperatorRequest;
      readonly traceparent?: string | undefined;
    }
  /** The next page of the snapshot that a subscriber of events begins with; `from`: where the last page ended, or the end if it wants none. */
  | { readonly kind: "snapshotWanted"; readonly token: Token; readonly caller: PlainCaller; readonly from: SnapshotCursor | "end" | undefined }
  /** Operators begin to listen to events, or nobody listens any more: then none are made. Ours unless `mesos`. */
  | { readonly kind: "watched"; readonly on: boolean; readonly mesos?: boolean }
  /** An order by Mesos' operator API. */
  | { readonly kind: "mesosOrder"; readonly token: Token; readonly caller: PlainCaller; readonly call: MesosOrder }
  /** A question about the whole cluster, answered by `rows`. For each `rowsTaken` comes one more part. */
  | { readonly kind: "rowsWanted"; readonly token: Token; readonly caller: PlainCaller; readonly question: ClusterQuery }
  | { readonly kind: "rowsTaken"; readonly token: Token; readonly isEnough: boolean }
  /** The clock reached `nextDeadline()`. */
  | { readonly kind: "deadline" }
  /** The registry does not answer (3.6), or answers again. */
  | { readonly kind: "stalled"; readonly on: boolean }
  /** The registry's space is exhausted (3.5), or there is room again. */
  | { readonly kind: "readOnly"; readonly on: boolean; readonly reason: string }
  /** The registry's store is filling up: no launches until there is room, so that what runs can still be booked (13.3). */
  | { readonly kind: "nearlyFull"; readonly reason: string }
  /** The candidate queue changed (13.1). */
  | { readonly kind: "compatibility"; readonly compatibility: Compatibility }
  /** The ACLs, the task privileges or the credentials file changed. */
  | ({ readonly kind: "acls"; readonly acls: Acls | undefined } & Pick<Policy, "taskPrivileges" | "passwordGrants">)
  /** The leadership's own record with the phases known so far (5.2). */
  | { readonly kind: "leaderRecord"; readonly record: LeaderRecord };

/** Does not compile if an input contains a function. */
export type InputsArePlainData = AssertAssignable<Input, WithoutFunctions<Input>>;

export type Continuation = Extract<Input, { kind: "rest" }>;
