/** Describes a wait where no trial placement can: in stored records, and while the state of the cluster is unknown. */
import type { TaskTracker, WaitReason } from "../../../sdk/index.ts";

/** The tracker's reason, with a message that needs no knowledge of offers. */
export function briefReason(tracker: Pick<TaskTracker, "whyWaiting">, key: string): WaitReason | undefined {
  const reason = tracker.whyWaiting(key);
  return reason && { ...reason, message: messageOf(reason) };
}

/** An offer does not show whether the agent or a quota limits it, so the message blames neither. */
function messageOf({ code, message, rejected }: WaitReason): string {
  if (code !== "resources" && code !== "role" && code !== "no_offers") return message;
  const lacking = Object.keys(rejected).filter((name) => name !== "role" && name !== "placement");
  return lacking.length === 0 ? "no resources are available to it" : `not enough ${lacking.sort().join(" or ")} available to it`;
}
