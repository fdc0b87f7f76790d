/** The events that a run records about volumes with standby copies. A volume set is named by the label of its reservation. */
import type { CopyInstruction, SetState } from "../../src/core/model/volumes/copy-tasks.ts";

/** A task writes when it starts, at this interval, and when it ends. */
export const WRITE_MS = 250;

/** The contents of a volume: the time of the last write that it has from each task, in the order in which they began to write. */
export type Data = Readonly<Record<string, number>>;

export type SetChange = "create" | "dissolve" | "saveState" | "takeSnapshot" | "deleteSnapshot" | "restore" | "deleteLiveFiles" | "send" | "receive";

export interface CopyObservations {
  /** An agent has journaled a task with an instruction. */
  readonly copyTask: { readonly task: string; readonly host: string; readonly instruction: CopyInstruction };
  /** An instance has started. `state` is absent for a plain volume. */
  readonly writerStart: {
    readonly task: string;
    readonly service: string;
    readonly index: number;
    readonly host: string;
    readonly volume: string;
    readonly state?: SetState | undefined;
    readonly found: Data;
  };
  /** The time of the event is that of the instance's last write. */
  readonly writerEnd: { readonly task: string };
  /** A call of the snapshot store has taken effect. `destroy` also applies to a plain volume, and `erase` is the loss of the disk. */
  readonly setChanged: {
    readonly host: string;
    readonly volume: string;
    readonly change: SetChange | "destroy" | "erase";
    readonly state?: SetState | undefined;
    /** The snapshot of the call, and its data unless it was deleted. */
    readonly snapshot?: string | undefined;
    readonly data?: Data | undefined;
    /** Afterwards: the number of snapshots, and the latest writes in any of them or in the live files. */
    readonly snapshots: number;
    readonly holds: Data;
  };
  /** An agent has journaled a task that shares the volumes of `holder`. */
  readonly guestTask: { readonly task: string; readonly holder: string };
  readonly guestStart: { readonly task: string; readonly holder: string; readonly host: string };
  readonly guestEnd: { readonly task: string };
  /** An agent has pulled an image for a copy. */
  readonly imagePulled: { readonly host: string; readonly reference: string };
  /** The watchdog has killed a task. */
  readonly leaseExpired: { readonly task: string; readonly host: string };
  /** The watchdog had nothing to kill yet, so the agent must end the launch. */
  readonly leaseExpiredBeforeStart: { readonly task: string; readonly host: string };
  /** A user has asked for a recovery. With `as`, another service gets the data of `snapshot`. */
  readonly recoveryRequested: {
    readonly service: string;
    readonly index: number;
    readonly snapshot?: string | undefined;
    readonly as?: string | undefined;
  };
  /** A user has asked for an index to return to one of these kept volumes. */
  readonly returnRequested: { readonly volumes: readonly string[] };
  /** The framework shows a new or changed move or recovery. The times of `lost` are those of the run. */
  readonly transferShown: {
    readonly service: string;
    readonly index: number;
    readonly id: string;
    readonly kind: "move" | "recovery";
    readonly stage: string;
    /** For a move that stops its instance: the images that the definitions of the service and its guests need now. */
    readonly images?: readonly string[] | undefined;
    readonly toHost?: string | undefined;
    readonly lost?: { readonly from: number; readonly until: number } | undefined;
    readonly message?: string | undefined;
  };
  /** The framework's definition of the service has begun or ceased to ask for copies. */
  readonly copiesWanted: { readonly service: string; readonly isWanted: boolean };
  /** A copy of this instance's data must be younger than `maxAgeMs`: the framework shows it as current, or the cluster is at rest. */
  readonly copyExpected: { readonly task: string; readonly maxAgeMs: number };
  /** At the end: the hosts of an index's copies, and those for which the status explains why the copy is kept and how to free it. */
  readonly copiesAtRest: { readonly service: string; readonly index: number; readonly hosts: readonly string[]; readonly kept: readonly string[] };
}
