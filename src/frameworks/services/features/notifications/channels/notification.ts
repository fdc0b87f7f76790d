import type { ConditionCode, ProblemKind } from "../../../../../core/model/problems/conditions.ts";

/** A message for the operators, in the form that a plain webhook receives. */
export interface Notification {
  /** A delivery that is repeated after a failover has the same id. */
  readonly id: string;
  /** In ISO 8601. */
  readonly time: string;
  readonly cluster: string;
  readonly event: "problem" | "recovery" | "test";
  /** One line, such as "Host b is lost". */
  readonly title: string;
  readonly items: readonly NotificationItem[];
}

export interface NotificationItem {
  /** Absent for an item that stands for several problems, for a promotion, and for a problem that release 0.9.0 has stored. */
  readonly code?: ConditionCode;
  readonly kind: ProblemKind;
  /** The name of the host, service, job or certificate. */
  readonly subject: string;
  readonly message: string;
}

/** The addresses that admins have added, during one term of the framework. */
export interface Channels {
  /** The channels that receive notifications, which excludes heartbeats. */
  names(): readonly string[];
  /** Makes one attempt, with a time limit. Rejects with `MesarchError`. */
  deliver(name: string, notification: Notification): Promise<void>;
  /** Records that a notification was given up, because the channel accepts only a substitute for it. */
  noteRefusal(name: string, notification: Notification, error: unknown): void;
}
