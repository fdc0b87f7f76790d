/** Everything an agent can ask its shell to do. Done in order, once what it rests on is durable. */
import type { AgentMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { Event } from "../../wire/gen/mesos/v1/executor/executor.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { InventoryRequest } from "../model/set-inventory.ts";
import type { LinkId } from "./input.ts";
import type { VolumeChanges } from "./reservations.ts";
import type { CheckKind, ConnectionId } from "./state.ts";
import type { NetworkUpdate } from "../../wire/gen/mesarch/v1/network.ts";

export type Output =
  | { readonly kind: "say"; readonly link: LinkId; readonly message: AgentMessage }
  /** The master behind this link is silent or wrong: close it and connect anew. */
  | { readonly kind: "closeLink"; readonly link: LinkId; readonly reason: string }
  | { readonly kind: "network"; readonly link: LinkId; readonly session: number; readonly update: NetworkUpdate }
  | { readonly kind: "start"; readonly runId: string; readonly task: TaskAccepted }
  /** Take the start mark, so that the run never starts; answered by the input `cancelled`. */
  | { readonly kind: "cancel"; readonly runId: string }
  | { readonly kind: "kill"; readonly runId: string; readonly graceMs: number }
  /** Signals the run although nothing can be stored (8.23); answered by the input `killedWithoutDisk`. */
  | { readonly kind: "killWithoutDisk"; readonly runId: string; readonly graceMs: number }
  /** Ends runs of an earlier agent, which an operator has marked as gone (8.20). */
  | { readonly kind: "endLeftovers"; readonly runIds: readonly string[] }
  | { readonly kind: "toExecutor"; readonly connection: ConnectionId; readonly event: Event }
  /** `code`: an HTTP status, if nothing was said on it yet. */
  | { readonly kind: "closeExecutor"; readonly connection: ConnectionId; readonly code?: number; readonly message?: string }
  | { readonly kind: "executorReply"; readonly token: number; readonly code: number; readonly message: string }
  /** Carry it out once; answered by the input `checked`. */
  | { readonly kind: "check"; readonly which: CheckKind; readonly task: TaskAccepted; readonly timeoutMs: number }
  /** Lists the listening sockets in the task's network; answered by the input `scanned`. */
  | { readonly kind: "scan"; readonly task: TaskAccepted }
  /** The run of an executor is to have what these launches take together. */
  | { readonly kind: "resize"; readonly runId: string; readonly launches: readonly TaskInfo[] }
  /** All tasks of the run have ended: others may get the ports and addresses that it had in networks of its own. */
  | { readonly kind: "freeNetworks"; readonly runId: string }
  /**
   * All tasks of the run are forgotten: it may be removed, its sandbox be collected in time (8.10). `last`: of them; undefined if
   * an earlier process forgot it.
   */
  | { readonly kind: "collect"; readonly runId: string; readonly last?: TaskAccepted }
  /** Makes the changes of the operation with this uuid on disk; answered by the input `volumesChanged`. */
  | ({ readonly kind: "changeVolumes"; readonly uuid: string } & VolumeChanges)
  /** The framework has received this update of a task with a copy instruction, which renews its lease (21.6). */
  | { readonly kind: "acknowledged"; readonly runId: string; readonly seq: number }
  /** Sends the framework a page of the volume sets that are reserved for its principal (21.7). */
  | {
      readonly kind: "listSets";
      readonly link: LinkId;
      readonly session: number;
      readonly frameworkId: string;
      readonly principal: string;
      /** Also those that were made without a principal. */
      readonly listsOpenVolumes?: boolean | undefined;
      readonly request: InventoryRequest;
    }
  /** Something an operator must know; logged once per cause. */
  | { readonly kind: "alarm"; readonly cause: string; readonly message: string; readonly traceparent?: string }
  /** The agent's process has to end. It touches no task any more. */
  | {
      readonly kind: "leave";
      readonly reason: "gone" | "duplicate";
      readonly message: string;
      readonly isFinal?: boolean | undefined;
      readonly recordedStarts?: number | undefined;
    };

/** True for words that rest on nothing durable. */
export function isUnfenced(output: Output): boolean {
  return (
    output.kind === "alarm" ||
    output.kind === "check" ||
    output.kind === "scan" ||
    output.kind === "acknowledged" ||
    output.kind === "killWithoutDisk" ||
    (output.kind === "say" && (output.message.body?.$case === "pong" || output.message.body?.$case === "knock"))
  );
}

/**
 * True for words that rest on the stored epoch at most, never on the journal: they may be said while the journal is
 * stalled. A report tells what is held; at worst it names a task the journal lost again, which the leader then orders
 * anew (9.3: deliverable, absent), or misses one that was forgotten, which is then acknowledged again. Without an id it
 * rests on the nonce, which has to be kept first (8.7).
 */
export function needsNoJournal(output: Output): boolean {
  if (output.kind === "say") {
    const { body } = output.message;
    if (body?.$case === "report") return body.value.agentId !== "";
    return body?.$case === "greeting" || body?.$case === "heldPart" || body?.$case === "epochRefused" || body?.$case === "pong";
  }
  return output.kind === "alarm" || output.kind === "closeLink" || output.kind === "leave" || output.kind === "kill" || output.kind === "network";
}
