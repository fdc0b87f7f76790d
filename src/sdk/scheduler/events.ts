/** What a scheduler is told: the events of the Mesos v1 API, and the comings and goings of leaders. */
import type { InverseOffer, Offer, OperationStatus, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import {
  Event_Agents_State,
  Event_Hosts_State,
  Event_Type,
  type Event,
  type Event_Agents_Agent,
  type Event_Hosts_Host,
} from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Leader } from "../discovery/leader.ts";

export type SchedulerEvent =
  /** Subscribed, for the first time or again after a failover (`resumed`). `region` is the leader's, if it has a fault domain. */
  | { readonly type: "subscribed"; readonly frameworkId: string; readonly leader: Leader; readonly resumed: boolean; readonly region?: string }
  /** The stream is gone; the session looks for the next leader by itself. Calls made meanwhile wait. */
  | { readonly type: "disconnected"; readonly leader: Leader; readonly reason: string }
  /** A leader of another epoch serves this session now. Comes before its `subscribed`, or after it if that was heard first. */
  | { readonly type: "leaderChanged"; readonly from: Leader; readonly to: Leader }
  | { readonly type: "offers"; readonly offers: readonly Offer[] }
  /** These offers cannot be used any more: taken back by the master, or gone with the leader that made them. */
  | { readonly type: "rescinded"; readonly offerIds: readonly string[]; readonly cause: "master" | "leader" }
  /** A task's state. To be acknowledged when `status.uuid` is there; may come again until it is. */
  | { readonly type: "update"; readonly status: TaskStatus }
  | { readonly type: "message"; readonly agentId: string; readonly executorId: string; readonly data: Uint8Array }
  /** An agent is lost or removed or, with `executorId`, an executor ended with `status`. */
  | {
      readonly type: "failure";
      readonly agentId: string | undefined;
      readonly executorId: string | undefined;
      readonly status: number | undefined;
    }
  /** The framework should move its tasks off these agents before `unavailability.start`. They come again after each `subscribed`. */
  | { readonly type: "inverseOffers"; readonly offers: readonly InverseOffer[] }
  | { readonly type: "inverseOfferRescinded"; readonly offerId: string }
  | { readonly type: "operationUpdate"; readonly status: OperationStatus }
  /** Only with `watchAgents`. The events from `beginsList` to `endsList` name every registered agent, and later ones report changes. */
  | { readonly type: "agents"; readonly agents: readonly AgentReport[]; readonly beginsList: boolean; readonly endsList: boolean }
  /** Only with `watchHosts`; see `SilentHosts`. `isComplete`: every registered agent that this subscription has not named is responding. */
  | { readonly type: "hosts"; readonly hosts: readonly HostReport[]; readonly isComplete: boolean };

export interface HostReport {
  readonly agentId: string;
  /**
   * - `silent`: neither the agent nor its host's kernel answers.
   * - `overdue`: the agent has exceeded the ping timeout, but is not marked unreachable yet, or its disk has failed.
   * - `unconfirmed`: the agent has not contacted this leader yet, so an earlier report may still be true.
   * - `removed`: the agent was marked unreachable or gone.
   */
  readonly state: "responding" | "silent" | "overdue" | "unconfirmed" | "removed";
  /** How long this leader has considered it silent or overdue. */
  readonly seconds: number;
  /** With `silent`, `overdue` and `removed`: the time since its last answer. Leaders up to 0.8.0 do not send it. */
  readonly unheardSeconds?: number;
  /** With `overdue`, and later with `removed`: the agent responds, but cannot write to its work directory. */
  readonly isDiskFailed?: true;
  /** Set while the agent responds, and reports the failure of any disk. */
  readonly diskFailure?: DiskFailure;
}

export interface DiskFailure {
  /** Every task needs that disk. */
  readonly includesWorkDirectory: boolean;
  /** The roots of the failed PATH and MOUNT disks. An empty one stands for the volumes of the ROOT disk. */
  readonly roots: readonly string[];
  /** This framework's tasks on a failed disk that have ended, or fail a check. Their statuses may be unable to report that. */
  readonly failingTaskIds: readonly string[];
  /** Only with `includesWorkDirectory`: its tasks that were to be killed, and run no more code. Their statuses follow when the disk works. */
  readonly killedTaskIds?: readonly string[] | undefined;
}

const HOST_STATES: ReadonlyMap<Event_Hosts_State | undefined, HostReport["state"]> = new Map([
  [Event_Hosts_State.RESPONDING, "responding"],
  [Event_Hosts_State.SILENT, "silent"],
  [Event_Hosts_State.OVERDUE, "overdue"],
  [Event_Hosts_State.REMOVED, "removed"],
]);

/** A state of a newer version counts as unconfirmed. */
function hostReport({ agentId, state, seconds = 0, unheardSeconds, diskFailed = false, diskFailure }: Event_Hosts_Host): HostReport {
  const { roots = [], failingTasks = [], killedTasks = [] } = diskFailure ?? {};
  const failingTaskIds = failingTasks.map(({ value = "" }) => value);
  const killed = killedTasks.length > 0 && { killedTaskIds: killedTasks.map(({ value = "" }) => value) };
  return {
    agentId: agentId?.value ?? "",
    state: HOST_STATES.get(state) ?? "unconfirmed",
    seconds,
    ...(unheardSeconds !== undefined && { unheardSeconds }),
    ...(diskFailed && { isDiskFailed: true }),
    ...((diskFailed || roots.length > 0) && { diskFailure: { includesWorkDirectory: diskFailed, roots, failingTaskIds, ...killed } }),
  };
}

export interface AgentReport extends Pick<Offer, "hostname" | "attributes" | "domain"> {
  readonly agentId: string;
  /**
   * - `inactive`: the agent is deactivated or draining.
   * - `emptied`: it is draining, and runs only tasks with the label `mesarch.stops_last`.
   * - `removed`: it is unreachable or gone.
   */
  readonly state: "active" | "inactive" | "emptied" | "removed";
}

const AGENT_STATES: ReadonlyMap<Event_Agents_State | undefined, AgentReport["state"]> = new Map([
  [Event_Agents_State.ACTIVE, "active"],
  [Event_Agents_State.EMPTIED, "emptied"],
  [Event_Agents_State.REMOVED, "removed"],
]);

/** A state of a newer version counts as inactive. */
function agentReport({ agentId, state, hostname, attributes, domain }: Event_Agents_Agent): AgentReport {
  return { agentId: agentId?.value ?? "", state: AGENT_STATES.get(state) ?? "inactive", hostname, attributes, domain };
}

/** The event as shown to users; undefined for those the session deals with itself, and for kinds not known here. */
export function schedulerEvent(event: Event): SchedulerEvent | undefined {
  switch (event.type) {
    case Event_Type.OFFERS:
      return { type: "offers", offers: event.offers?.offers ?? [] };
    case Event_Type.RESCIND:
      return { type: "rescinded", offerIds: [event.rescind?.offerId?.value ?? ""], cause: "master" };
    case Event_Type.UPDATE:
      return event.update?.status && { type: "update", status: event.update.status };
    case Event_Type.MESSAGE:
      return {
        type: "message",
        agentId: event.message?.agentId?.value ?? "",
        executorId: event.message?.executorId?.value ?? "",
        data: event.message?.data ?? new Uint8Array(),
      };
    case Event_Type.FAILURE:
      return {
        type: "failure",
        agentId: event.failure?.agentId?.value,
        executorId: event.failure?.executorId?.value,
        status: event.failure?.status,
      };
    case Event_Type.INVERSE_OFFERS:
      return { type: "inverseOffers", offers: event.inverseOffers?.inverseOffers ?? [] };
    case Event_Type.RESCIND_INVERSE_OFFER:
      return {
        type: "inverseOfferRescinded",
        offerId: event.rescindInverseOffer?.inverseOfferId?.value ?? "",
      };
    case Event_Type.UPDATE_OPERATION_STATUS:
      return event.updateOperationStatus?.status && { type: "operationUpdate", status: event.updateOperationStatus.status };
    case Event_Type.AGENTS: {
      const { agents = [], beginsList = false, endsList = false } = event.agents ?? {};
      return { type: "agents", agents: agents.map(agentReport), beginsList, endsList };
    }
    case Event_Type.HOSTS:
      return { type: "hosts", hosts: event.hosts?.hosts.map(hostReport) ?? [], isComplete: event.hosts?.complete === true };
    default:
      return undefined;
  }
}

/** What a master tells without waiting for an acknowledgement: nobody says it again. And that an offer is gone, lest it be used. */
export function isKeptBeyondBound(event: SchedulerEvent): boolean {
  if (event.type === "update") return (event.status.uuid?.length ?? 0) === 0;
  return event.type === "operationUpdate" || event.type === "failure" || event.type === "rescinded";
}

/** Whom it is subscribed with: the session's own news, which later ones outdate. */
export function isConnectionNews({ type }: SchedulerEvent): boolean {
  return type === "subscribed" || type === "disconnected" || type === "leaderChanged";
}
