/** The part of the machine's state that makes room for tasks that can run on only one agent. Nothing is stored: a new term sees the lack again. */
import { MultiMap } from "../indexes.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { Amounts } from "../placement/amounts.ts";
import type { Service } from "../state.ts";

/** The service that needs room, with the facts that decide which instances give way to it. */
export interface Claimant {
  readonly service: Service;
  /** `loss`: a host is lost. `drain`: an operator drains one. `restart`: the instance waits on its volume. `request`: any other change by its owner. */
  readonly cause: "loss" | "drain" | "restart" | "request";
  /** It only keeps the room that its own instance has just left, or that was free for its successor. That stops nothing of another owner. */
  readonly isOwnRoom?: true;
  /** For a loss: when it began. */
  readonly lostAt?: number | undefined;
}

export interface NeedTerms extends Claimant {
  readonly key: string;
  readonly agentId: string;
  readonly host: string;
  readonly isWanted: () => boolean;
  /** A user has started this attempt, so it does not repeat by itself. */
  readonly isCommanded?: boolean;
  /** For a recovery: the room that other tasks must leave free, because it is not reserved or taken yet. */
  readonly kept?: () => Amounts;
  /** For such a recovery: whether an attempt has failed. */
  readonly hasFailed?: () => boolean;
}

export interface Need extends NeedTerms {
  readonly since: number;
  /** By the agent's latest offer. */
  lack: Amounts;
  offeredAt: number;
  /** An offer before this time may lack the room of an instance that has left. */
  staleUntil?: number;
  readonly leaving: Map<Instance, { readonly since: number }>;
  /** The services whose instances could not leave. */
  readonly failed: Set<Service>;
  claims: number;
  plans: number;
  planAt: number;
  /** When instances were last leaving for it. */
  busyAt?: number;
  /** It has caused a launch or a stop. */
  hasDisturbed?: true;
  /** The key of the waiting task that makes its claim. */
  claimKey?: string | undefined;
}

export class RoomState {
  /** By key. A transfer has the token of its target as the key. */
  readonly needs = new Map<string, Need>();
  readonly byAgent = new MultiMap<string, Need>();
  /** By claimant: when its recent needs first caused a launch or a stop. */
  readonly disturbances = new WeakMap<Service, number[]>();
  /** The feature `capacity` reads the rest from the masters: the priorities that are set for roles, and the agents that have batch tasks. */
  rolePriorities: ReadonlyMap<string, string | undefined> = new Map();
  /** Nothing gives way until the priorities have been read or refused. */
  awaitsPriorities: boolean = false;
  preemptibleAgents: ReadonlySet<string> = new Set();
}
