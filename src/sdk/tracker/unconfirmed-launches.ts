/** The launches that are not known to have reached a master. The tracker names their offers when it reconciles them (10.10). */
import { parseIssuedId } from "../../core/model/ids.ts";
import { showsNoRecord } from "../../core/model/reconciliation.ts";
import { type Offer, TaskState, type TaskStatus, TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import type { LaunchOrigin, TaskReference } from "../scheduler/calls.ts";
import type { TrackedTask } from "./types.ts";

/** Half of the ended tasks that masters up to release 0.2.0 remember for a framework. */
const SAFELY_REMEMBERED_TASKS = 500;

interface Launch {
  /** The number of launches that had ended when this one was added. */
  readonly endedBefore: number;
  /** The tracker asks only after a new subscription, or after it has declined the offer of a failed ACCEPT. */
  wasAsked: boolean;
}

/** Returns undefined for an offer of Apache Mesos, which cannot be asked. */
export function originOf({ id, frameworkId }: Offer): LaunchOrigin | undefined {
  const offerId = id?.value ?? "";
  return parseIssuedId(offerId) && { offerId, frameworkId: frameworkId?.value ?? "" };
}

export class UnconfirmedLaunches {
  /** By task id. */
  readonly #launches: Map<string, Launch> = new Map();
  #ended: number = 0;
  #frameworkId: string = "";
  #generation: number = -1;

  subscribed(frameworkId: string, generation: number): void {
    this.#frameworkId = frameworkId;
    this.#generation = generation;
  }

  add(taskId: string): void {
    this.#launches.set(taskId, { endedBefore: this.#ended, wasAsked: false });
  }

  confirm(taskId: string): void {
    this.#launches.delete(taskId);
  }

  /** Call it for every launch that ends, including the confirmed ones. */
  end(taskId: string): void {
    this.#launches.delete(taskId);
    this.#ended += 1;
  }

  /** Returns the task's entry in a RECONCILE. */
  ask({ taskId, agentId, origin, hasStarted }: TrackedTask): TaskReference {
    const reference = { taskId, agentId: agentId || undefined };
    const launch = this.#launches.get(taskId);
    if (launch === undefined || origin === undefined || hasStarted) return reference;
    launch.wasAsked = true;
    return { ...reference, origin };
  }

  /** Corrects a final status that does not come from rule 10.10, so that TASK_DROPPED means that the task never starts. */
  interpret({ taskId, origin }: TrackedTask, status: TaskStatus): TaskStatus {
    if (origin === undefined || status.arrival !== undefined) return status;
    if (status.reason === Reason.REASON_INVALID_OFFERS && generationOf(origin) < this.#generation) {
      return { ...status, state: TaskState.TASK_UNKNOWN, message: "The cluster was restored since the launch, so the task may have started" };
    }
    if (!showsNoRecord(status) || !this.#wouldBeRemembered(taskId, origin)) return status;
    return { ...status, state: TaskState.TASK_DROPPED, message: "The launch never reached a master" };
  }

  /** The fallback for released masters, which ignore `origin`. Only ended tasks can have displaced this one from their history. */
  #wouldBeRemembered(taskId: string, origin: LaunchOrigin): boolean {
    const launch = this.#launches.get(taskId);
    if (launch?.wasAsked !== true) return false;
    if (origin.frameworkId !== this.#frameworkId || generationOf(origin) !== this.#generation) return false;
    const mayHaveEnded = this.#launches.size + this.#ended - launch.endedBefore;
    return mayHaveEnded < SAFELY_REMEMBERED_TASKS;
  }
}

function generationOf({ offerId }: LaunchOrigin): number {
  return parseIssuedId(offerId)?.epoch.generation ?? Infinity;
}
