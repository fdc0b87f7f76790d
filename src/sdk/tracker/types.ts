/** The inputs and outputs of a `TaskTracker`. */
import type { ExecutorInfo, Offer, Offer_Operation, Resource, TaskInfo, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import type { DeepPartial } from "../messages.ts";
import type { LaunchOrigin, TaskReference } from "../scheduler/calls.ts";
import type { Priority } from "../../core/model/offers/priority.ts";
import type { Claim, ClaimTerms } from "../scheduler/claims.ts";
import type { TraceHeaders } from "../tracing.ts";

/**
 * When a task is launched again, with a new task id.
 * - `never_started`: only if it provably never started, so that it starts at most once.
 * - `unconfirmed`: also if the cluster does not know it and no update ever showed that it started. It may then run twice.
 * - `never`: the task ends instead.
 */
export type RelaunchPolicy = "never_started" | "unconfirmed" | "never";

/**
 * Returns true to accept the offer's agent, or false or a reason to reject it.
 *
 * @param planned the tasks that were already placed on this offer.
 * @param spend reports expensive work, which counts toward the share of the task's `owner`.
 */
export type Placement = (offer: Offer, planned: readonly TrackedTask[], spend: Spend) => boolean | string;

/** Takes an estimate, not a measurement, so that the tracker's decisions stay repeatable. */
export type Spend = (microseconds: number) => void;

/** The part of an offer that describes its agent. */
export type AgentTraits = Pick<Offer, "hostname" | "attributes" | "domain">;

/** Tasks that share this object prefer the zone with the fewest of them, and in it the host with the fewest. */
export interface Spread {
  /** Lists the tasks that count. It is called after tasks were added, and about once in a round of offers while they wait. */
  readonly placed: () => Iterable<PlacedTask>;
  /** Groups agents in another way, such as by rack. Default: the function `zoneOf`. */
  readonly zoneOf?: ((agent: AgentTraits) => string) | undefined;
  /** Compares hosts first, and zones only among equally good hosts. Default false. */
  readonly hostsFirst?: boolean | undefined;
  /**
   * Counts other tasks on a host that these should avoid. Among hosts that are otherwise equally good, the lowest count wins. Tasks
   * ignore it three seconds after the first offer that fits. It is called often, so it must be cheap. Default 0.
   */
  readonly othersOn?: ((hostname: string) => number) | undefined;
}

/** A `TrackedTask` has this form. */
export interface PlacedTask {
  /** If it is empty, the task does not count. */
  readonly hostname: string;
  /** Default: the zone in the last offer of `agentId`. */
  readonly zone?: string | undefined;
  readonly agentId?: string | undefined;
  /** It will be replaced soon, so it only decides between agents that are otherwise equally good. */
  readonly isLeaving?: boolean | undefined;
}

/** A task that should be launched once. `placement` and `build` may read the tracker, but must not change it. */
export interface DesiredTask {
  /** Identifies it in the tracker. It stays the same when the task is launched again with a new task id. */
  readonly key: string;
  /**
   * What it takes from an offer. A resource without a role comes from static reservations or unreserved resources. One that names
   * a role (even `*`), a reservation or a volume must be offered in that form.
   */
  readonly resources: readonly DeepPartial<Resource>[];
  /** Host ports to take in addition; 0 is any offered port. */
  readonly ports?: readonly number[] | undefined;
  /** Its custom executor, whose resources are taken once on an agent that does not run it yet. */
  readonly executor?: DeepPartial<ExecutorInfo> | undefined;
  /** Only offers for this role are used. Default: any. */
  readonly role?: string | undefined;
  /** The tracker also sets it in the task that `build` returns. Default: the priority of the role. */
  readonly priority?: Priority | undefined;
  /** Only offers of this agent are used, such as the one with the task's volume. Default: any. */
  readonly agentId?: string | undefined;
  /**
   * For a framework with several users. Owners take turns, and each gets a few milliseconds of work on each offer. The tasks that
   * this does not reach are compared with the agent's next offer. Default: none, and every offer is compared with the task.
   */
  readonly owner?: string | undefined;
  /** Estimated microseconds for work in `build` that the task's size does not show. It counts toward the owner's share. Default 0. */
  readonly buildCost?: number | undefined;
  /** Called when the resources fit. Give similar tasks the same function object: one rejection then covers all of them. */
  readonly placement?: Placement | undefined;
  /**
   * Describes the agents that `placement` would accept now, so that the master can make room on one. If it returns undefined, no claim
   * is made. It is called for one of the tasks that share a placement. Default: any agent, but no claim if there is a `placement`.
   */
  readonly claim?: (() => TaskClaim | undefined) | undefined;
  /** Chooses among the offers that fit, which can take a second or two. It has no effect with `agentId`. Default: the first is used. */
  readonly spread?: Spread | undefined;
  /**
   * Creates the task, directly after `placement` has accepted. The tracker sets its agent, and replaces its resources with those
   * that were taken. If it has no task id, the key is used; a relaunch gets a suffix unless it has a new id.
   */
  readonly build: (context: LaunchContext) => DeepPartial<TaskInfo> | LaunchPlan;
  /** Default `never_started`. */
  readonly relaunch?: RelaunchPolicy | undefined;
}

export interface TaskClaim extends ClaimTerms {
  /** Set it if the launch of one task changes the conditions for the next, in another way than `onePerHost` does. */
  readonly oneAtATime?: boolean | undefined;
}

export interface LaunchContext {
  readonly key: string;
  /** 1 for the first launch. */
  readonly attempt: number;
  readonly offer: Offer;
  /** The resources that were taken, including the ports, in the form in which they were offered. */
  readonly resources: readonly Resource[];
  /** In the order of `DesiredTask.ports`. */
  readonly ports: readonly number[];
}

/** A launch that follows other offer operations, such as RESERVE and CREATE. The task's resources are sent as given. */
export interface LaunchPlan {
  readonly operations: readonly DeepPartial<Offer_Operation>[];
  readonly task: DeepPartial<TaskInfo>;
}

/** What a framework stores about a launch, to pass it to `adopt` after a restart. */
export interface StoredLaunch {
  readonly taskId: string;
  readonly agentId?: string | undefined;
  readonly hostname?: string | undefined;
  readonly zone?: string | undefined;
  readonly ports?: readonly number[] | undefined;
  readonly attempt?: number | undefined;
  /** Whether an update has shown that it started. */
  readonly hasStarted?: boolean | undefined;
  /** Lets the tracker find out whether the launch arrived. It is not needed once the task has started. */
  readonly origin?: LaunchOrigin | undefined;
}

/** An immutable snapshot of a task. The fields of a launch are empty while it waits for an offer. */
export interface TrackedTask {
  readonly key: string;
  readonly phase: "waiting" | "launched" | "killing" | "ended";
  /** The number of launches so far. */
  readonly attempt: number;
  readonly taskId: string;
  readonly agentId: string;
  readonly hostname: string;
  /** Only a task with a `spread` has it. */
  readonly zone?: string | undefined;
  readonly ports: readonly number[];
  readonly hasStarted: boolean;
  readonly origin?: LaunchOrigin | undefined;
  /** The latest status of this launch. */
  readonly status: TaskStatus | undefined;
}

/** `unknown`: the cluster has lost the task or does not know it, so it may or may not have done its work. */
export type TaskOutcome = "finished" | "failed" | "killed" | "never_started" | "unknown";

export type TaskChange =
  | { readonly type: "launched" | "killing"; readonly task: TrackedTask }
  /** A new status that does not end the task. Redelivered updates are left out. */
  | { readonly type: "updated"; readonly task: TrackedTask; readonly status: TaskStatus }
  /** The launch in `task` is over, and the task waits for another offer. */
  | { readonly type: "relaunching"; readonly task: TrackedTask; readonly status: TaskStatus }
  /** Reported once. There is no status if the task ended while it waited. `error`: why `build` or the launch call failed. */
  | {
      readonly type: "ended";
      readonly task: TrackedTask;
      readonly outcome: TaskOutcome;
      readonly status: TaskStatus | undefined;
      readonly error: unknown;
    }
  /** An update shows a live task that the tracker does not know. After a restart, it can be a late update of a task that has ended. */
  | { readonly type: "orphan"; readonly status: TaskStatus };

/** Each is named after the method of `SchedulerSession` that makes it. A framework may add `trace` before it passes one to `makeCall`. */
export type TrackerCall =
  | {
      readonly type: "accept";
      readonly offerId: string;
      readonly operations: readonly Offer_Operation[];
      readonly refuseSeconds: number;
      readonly trace?: TraceHeaders;
    }
  | { readonly type: "decline"; readonly offerId: string; readonly refuseSeconds: number }
  | { readonly type: "kill"; readonly taskId: string; readonly agentId?: string; readonly graceMs: number | undefined; readonly trace?: TraceHeaders }
  | { readonly type: "acknowledge"; readonly status: TaskStatus }
  | { readonly type: "reconcile"; readonly tasks: readonly TaskReference[] }
  | { readonly type: "claim"; readonly claims: readonly Claim[] }
  | { readonly type: "revive" | "suppress" };

/** A framework with durable state makes the calls, in order, only after it has stored these changes and all earlier ones. */
export interface TrackerOutput {
  readonly changes: readonly TaskChange[];
  readonly calls: readonly TrackerCall[];
  /** When to call `take` again if nothing happens before, on the scale of its `now`. */
  readonly wakeAt: number | undefined;
}

export interface WaitReason {
  readonly code: "disconnected" | "backoff" | "no_offers" | "role" | "resources" | "placement";
  readonly message: string;
  /** The offers that were rejected for tasks of this kind, counted by `role`, `placement` or the name of the missing resource. */
  readonly rejected: Readonly<Record<string, number>>;
}

export interface RejectedOffer {
  readonly offer: Offer;
  /** A key of `WaitReason.rejected`. */
  readonly reason: string;
}

export interface TaskTrackerOptions {
  /** How long unused resources are not offered again while tasks wait. Default 5. */
  readonly refuseSeconds?: number;
  /** Whether to ask the master to make room for tasks that no offer fits. Default true. */
  readonly claims?: boolean;
  /** Whether to suppress offers while no task waits. Default true. */
  readonly suppress?: boolean;
  /**
   * What to do with live tasks that were neither added nor adopted. With `report` and `kill`, every subscription lists all tasks
   * and reports these as `orphan`. Their updates are always acknowledged. Default `ignore`.
   */
  readonly orphans?: "ignore" | "report" | "kill";
  /** Keep an ended task, and do not acknowledge its terminal update, until `remove` is called. Default false. */
  readonly retainEnded?: boolean;
  /** The first pause before a kill or an unanswered reconciliation is repeated. It doubles four times. Default 15,000. */
  readonly retryMs?: number;
  /** Returns ports of this agent that a task gets only if it names them, or if no other is free. Default: none. */
  readonly avoidedPorts?: (agentId: string) => readonly number[];
}
