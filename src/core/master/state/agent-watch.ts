/** The subscriptions that receive AGENTS events (10.12). None of this is stored. */
import type { SubscriptionId } from "../step/input.ts";

export interface AgentWatcher {
  /** The rest of the list. It is a live iterator over the agents' rows. */
  list: Iterator<string> | "due" | "sent";
  readonly changed: Set<string>;
}

export class AgentWatch {
  /** In the order of their turns. */
  readonly watchers: Map<SubscriptionId, AgentWatcher> = new Map();
  /** The draining agents on which the last review found only tasks that stop last (17.9). */
  readonly emptied: Set<string> = new Set();
}
