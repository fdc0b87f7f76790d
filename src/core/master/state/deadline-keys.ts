/** What can be due: once for the whole cluster, or for each of its kind. The handlers are in `deadlines.ts`. */
export type ClusterDeadline =
  | "allocate"
  | "claims"
  | "clock"
  | "deleteStores"
  | "encryptStores"
  | "heartbeat"
  | "agentEvents"
  | "hostEvents"
  | "hosts"
  | "maintenance"
  | "maintenanceSweep"
  | "network"
  | "ping"
  | "oldOffers"
  | "preempt"
  | "prune"
  | "sweep"
  | "told";

/** By the id of an agent (also of `operations` and `review`), a framework (also of `feedback` and `resend`), a launch, an offer, a subscription (`newcomer`), an agent's stream, a store (`standby`). */
export type OwnedDeadline =
  | "agent"
  | "feedback"
  | "framework"
  | "launch"
  | "newcomer"
  | "offer"
  | "operations"
  | "probe"
  | "resend"
  | "review"
  | "standby";

export type DeadlineKey = ClusterDeadline | `${OwnedDeadline}/${string}`;
