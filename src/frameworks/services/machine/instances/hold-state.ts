/** The part of the machine's state that concerns the ports and addresses of instances that have ended. */
import type { AddressHold } from "../../../../core/model/network/address-holds.ts";
import type { TaskStatus } from "../../../../sdk/index.ts";
import { MultiMap } from "../indexes.ts";

/** An instance that has ended, and whose end is not acknowledged yet. See address-holds.ts. */
export interface Hold extends AddressHold {
  readonly taskId: string;
  readonly agentId: string;
  readonly status: TaskStatus;
  readonly isRouted: boolean;
  /** No table from before this time has the instance. */
  readonly stagedAt: number;
  readonly endedAt: number;
  /** From the features, at its first review. Each returns whether a table may still lead to the instance. */
  waits?: readonly (() => boolean)[];
}

export class HoldState {
  readonly byTaskId = new Map<string, Hold>();
  /** Oldest first. */
  readonly byAgent = new MultiMap<string, Hold>();
  /** The holds without a deadline of their own, in the order of their next reviews. */
  readonly lasting = new Set<Hold>();
  /** While this is positive, that many of them are reviewed without the usual pause. */
  unswept: number = 0;

  portsOn(agentId: string): number[] {
    return [...this.byAgent.get(agentId)].flatMap(({ ports }) => ports);
  }
}
