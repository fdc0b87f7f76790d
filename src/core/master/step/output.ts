/** The messages that the leader's machine can send. The shell sends them in order, once the preceding writes are durable. */
import type { ViewTarget } from "../../views/view-filter.ts";
import type { MasterMessage } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { ChangeEntry } from "../../../wire/gen/mesarch/v1/history.ts";
import type { OperatorEvent, OperatorResponse } from "../../../wire/gen/mesarch/v1/operator.ts";
import type { MetaRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { InstanceStatus, StoreResult } from "../../../wire/gen/mesarch/v1/store.ts";
import { Event_Type, type Event } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Event as MesosEvent } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { Row } from "../../views/mesos/queries.ts";
import type { RefusalCode, SnapshotCursor } from "../../views/queries.ts";
import type { SessionId, SubscriptionId, Token } from "./input.ts";

/** The outcome of a scheduler call, as an HTTP status; `message` is empty on success. */
export interface Answer {
  readonly code: number;
  readonly message: string;
}

export type Output =
  | { readonly kind: "event"; readonly subscription: SubscriptionId; readonly event: Event }
  /** Ends a subscription after its earlier events. `resubscribe`: the framework still exists, and its scheduler should return. */
  | { readonly kind: "closeScheduler"; readonly subscription: SubscriptionId; readonly resubscribe?: true }
  /** The outcome of a scheduler call, as an HTTP status code (200, 202, 400, 403, 500, 503). */
  | { readonly kind: "reply"; readonly token: Token; readonly code: number; readonly message: string; readonly store?: StoreResult }
  /** An audit log entry for an operation in an ACCEPT. The reply to the ACCEPT does not show its outcome. */
  | ({ readonly kind: "operationAudit"; readonly subscription: SubscriptionId; readonly what: string; readonly on: object } & Answer)
  /** Whether the instance that subscribed is active or a standby (18.5). */
  | { readonly kind: "instanceStatus"; readonly subscription: SubscriptionId; readonly status: InstanceStatus }
  | { readonly kind: "operatorReply"; readonly token: Token; readonly response: OperatorResponse }
  | { readonly kind: "operatorRefusal"; readonly token: Token; readonly code: RefusalCode; readonly message: string }
  | { readonly kind: "agent"; readonly session: SessionId; readonly message: MasterMessage }
  /** Requests an `agentRead` input once the agent has read all earlier messages. */
  | { readonly kind: "whenRead"; readonly session: SessionId }
  /** Requests the session of an agent whose stream may still be waiting for one (5.3). */
  | { readonly kind: "wantAgent"; readonly agentId: string }
  | { readonly kind: "closeAgent"; readonly session: SessionId; readonly reason: string }
  /** Requests a connection attempt, and a `hostProbed` input with its outcome (5.8). */
  | { readonly kind: "probeHost"; readonly agentId: string; readonly address: string; readonly timeoutMs: number }
  /** For the log and the metrics. */
  | {
      readonly kind: "agentVerdict";
      readonly agentId: string;
      readonly hostname: string;
      readonly verdict: AgentVerdict;
      readonly reason: string;
      readonly decidedAt: number;
    }
  /** An event for operators. `seen` names its subject if viewing that needs a permission. */
  | { readonly kind: "notice"; readonly event: OperatorEvent; readonly seen?: ViewTarget | undefined }
  /** A page of a snapshot for one subscriber. `next` is the cursor of the next page, if there is one. */
  | {
      readonly kind: "snapshot";
      readonly token: Token;
      readonly events: readonly OperatorEvent[];
      readonly next: SnapshotCursor | undefined;
    }
  /** An event for subscribers of Mesos' operator API. `seen` is as above. */
  | { readonly kind: "mesosEvent"; readonly event: MesosEvent; readonly seen?: ViewTarget | undefined }
  /** The outcome of a command of that API, as an HTTP status. */
  | ({ readonly kind: "mesosAnswer"; readonly token: Token } & Answer)
  /** The next rows of a response. `isAll` marks the last ones. */
  | { readonly kind: "rows"; readonly token: Token; readonly rows: readonly Row[]; readonly isAll: boolean }
  /** An event of this leadership that the shell measures or acts on. */
  | { readonly kind: "milestone"; readonly name: Milestone }
  /** For the log: a framework has begun to keep offers that others wait for (10.2). */
  | { readonly kind: "offersUnanswered"; readonly frameworkId: string; readonly name: string }
  /** A warning for operators, logged once per cause. `traceparent` belongs to the task concerned. */
  | { readonly kind: "alarm"; readonly cause: string; readonly message: string; readonly traceparent?: string }
  /** New entries of the history, for the audit log and the collector (31.7). */
  | { readonly kind: "changes"; readonly entries: readonly ChangeEntry[] }
  /** The authorities whose certificates and tokens are valid from now on. */
  | { readonly kind: "authorities"; readonly meta: MetaRecord }
  /** etcd was rolled back. The leadership ends, and no master leads on this store (9.6). */
  | { readonly kind: "setBack"; readonly reason: string }
  /** Starts a handover at an operator's command. It is the last message of its step. */
  | { readonly kind: "handOver"; readonly token: Token };

/** `unchecked`: its port cannot be probed. */
export type AgentVerdict = "silent" | "overdue" | "diskFailed" | "unreachable" | "gone" | "responding" | "unchecked";

export type Milestone =
  | "agentsConfirmed"
  | "firstLaunch"
  /** Queued by an idle leader's loop to cause a barrier (2.6). */
  | "idleBarrier"
  /** Released by the probe of a full store, which therefore accepts writes again (3.5). */
  | "writable";

/**
 * True for messages that are harmless whenever they arrive, and so need no fence (3.1). `lead` only states that this
 * epoch was elected, which stays true. Offers and rescinds promise nothing: only a committed ACCEPT has an effect.
 */
export function isUnfenced(output: Output): boolean {
  if (output.kind === "milestone" || output.kind === "probeHost" || output.kind === "wantAgent") return true;
  if (output.kind === "event") return output.event.type === Event_Type.OFFERS || output.event.type === Event_Type.RESCIND;
  // A 503 means that nothing was done.
  if (output.kind === "reply") return output.code === 503;
  if (output.kind !== "agent") return false;
  const body = output.message.body?.$case;
  return body === "ping" || body === "lead";
}
