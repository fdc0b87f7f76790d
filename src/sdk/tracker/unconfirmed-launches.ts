/** The launches that are not known to have reached a master. The tracker names their offers when it reconciles them (10.10). */
import { parseIssuedId } from "../../core/model/ids.ts";
import { type Offer, TaskState, type TaskStatus, TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import type { LaunchOrigin, TaskReference } from "../scheduler/calls.ts";
import type { TrackedTask } from "./types.ts";

/** Returns undefined for an offer of Apache Mesos, which cannot be asked. */
export function originOf({ id, frameworkId }: Offer): LaunchOrigin | undefined {
  const offerId = id?.value ?? "";
  return parseIssuedId(offerId) && { offerId, frameworkId: frameworkId?.value ?? "" };
}

export class UnconfirmedLaunches {
  readonly #taskIds: Set<string> = new Set();
  #generation: number = -1;

  subscribed(generation: number): void {
    this.#generation = generation;
  }

  add(taskId: string): void {
    this.#taskIds.add(taskId);
  }

  /** Call it when an update shows that the launch has arrived, and when the launch ends. */
  remove(taskId: string): void {
    this.#taskIds.delete(taskId);
  }

  /** Returns the task's entry in a RECONCILE. */
  ask({ taskId, agentId, origin, hasStarted }: TrackedTask): TaskReference {
    const reference = { taskId, agentId: agentId || undefined };
    return !this.#taskIds.has(taskId) || origin === undefined || hasStarted ? reference : { ...reference, origin };
  }

  /** Corrects a final status that does not come from rule 10.10, so that TASK_DROPPED means that the task never starts. */
  interpret({ origin }: TrackedTask, status: TaskStatus): TaskStatus {
    if (origin === undefined || status.arrival !== undefined) return status;
    if (status.reason !== Reason.REASON_INVALID_OFFERS || generationOf(origin) >= this.#generation) return status;
    return { ...status, state: TaskState.TASK_UNKNOWN, message: "The cluster was restored since the launch, so the task may have started" };
  }
}

function generationOf({ offerId }: LaunchOrigin): number {
  return parseIssuedId(offerId)?.epoch.generation ?? Infinity;
}
