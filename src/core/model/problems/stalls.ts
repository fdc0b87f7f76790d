/** The problem of a leader that keeps stalling. It is only listed: the cluster works, and earlier releases raised nothing for it. */
import type { RecurringStalls } from "../../../wire/gen/mesarch/v1/overview.ts";
import { LAN_ROUND_TRIP_MS } from "../network/distance.ts";
import { command, type Condition, type Known } from "./problem.ts";

export function stallCondition({ count, cause, roundTripMs }: Known<RecurringStalls>, leader: string): Condition {
  const [likelyCause, remedy] =
    cause !== "etcd"
      ? ["its host lacks processor time or memory", `Reduce the load on the host of ${leader}.`]
      : roundTripMs < LAN_ROUND_TRIP_MS
        ? ["etcd commits slowly", "Check the disks and the load of etcd's hosts."]
        : [
            `etcd commits more slowly than a round trip of ${roundTripMs} ms explains`,
            "Check etcd's disks, its timeouts, and whether the links between its hosts lose packets.",
          ];
  return {
    code: "leader_stalling",
    subject: "stalls",
    title: "The leader keeps stalling",
    cause: `the leader ${leader} has stalled ${count} times within 5 minutes, probably because ${likelyCause}`,
    remedy,
    commands: [command("doctor")],
  };
}
