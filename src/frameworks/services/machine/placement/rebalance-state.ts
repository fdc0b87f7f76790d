/** The part of the machine's state that concerns moving instances for a better spread. */
import { Deadlines } from "../../../../core/deadlines.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { RolloutRules } from "../records.ts";
import type { Service } from "../state.ts";
import { Destinations } from "./destinations.ts";

/** Two instances of one index. The old one is displaced as by a drain, but it keeps running if the move is given up. */
export interface Move {
  readonly from: Instance;
  readonly to: Instance;
  /** When this term began or resumed it. */
  readonly since: number;
  /** They decide when the new instance counts, as in an update. */
  readonly rules: RolloutRules;
  /** The host that the move was planned for. The new instance may take any other that improves the spread. */
  readonly plannedHost: string | undefined;
}

/** A takeover resets it. */
export interface MoveBackoff {
  readonly runVersion: string;
  readonly failures: number;
  readonly failedAt: number;
  until: number;
  readonly cause: string;
  /** The next move tries other hosts first. */
  readonly failedHosts: Set<string>;
}

/** Yields the estimated microseconds of each piece of work. */
export type Search = Generator<number, void>;

export class RebalanceState {
  readonly destinations: Destinations = new Destinations();
  /** The services that have a move. */
  readonly moving = new Set<Service>();
  /** By service id: when to search for a move. */
  readonly due = new Deadlines<string>();
  /** The services that are still to be scheduled, because there is a new destination. */
  sweep: Iterator<Service> | undefined;
  search: { readonly service: Service; readonly steps: Search } | undefined;
}
