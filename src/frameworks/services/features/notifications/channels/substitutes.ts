/** Shorter messages that stand in for a notification which its channel does not accept (27.5). These functions do no I/O. */
import { toMesarchError } from "../../../../../util/base/errors.ts";
import { ChannelWideError } from "./delivery-errors.ts";
import type { Notification } from "./notification.ts";

/** With the pauses between attempts, these take 6 s and about a minute. */
const MAX_FAILURES = { refused: 3, other: 6 };

/** Whether the content of a notification may be the reason why it has failed so many times in a row. */
export function needsSubstitute(error: unknown, failures: number): boolean {
  return !(error instanceof ChannelWideError) && failures >= MAX_FAILURES[toMesarchError(error).code === "refused" ? "refused" : "other"];
}

/** The notice has no text of the notification, so a channel that refuses it would refuse the later notifications too. */
export function substitutesOf({ id, time, cluster, event, title }: Notification): readonly [title: Notification, notice: Notification] {
  const common = { time, cluster, items: [] };
  return [
    { id: `${id}-title`, ...common, event, title: `${title} (this channel did not accept the details)` },
    { id: `${id}-notice`, ...common, event: "problem", title: "This channel did not accept a notification. Run mesarch status" },
  ];
}
