/** Recognizes an etcd member whose data is older than the others expect, as after its host has returned to a snapshot. */
import { MesarchError } from "../../util/base/errors.ts";
import type { Supervisor } from "./supervisor.ts";

/** The member exits before it answers a call, so only its log has the cause: it lacks entries that it has acknowledged, or was replaced since. */
const SYMPTOM = /tocommit\(\d+\) is out of range|member has been permanently removed/;
/** Enough for the stack of a panic, and the next start. */
const LOG_LINES = 60;

export class OutdatedMemberError extends MesarchError {
  constructor() {
    super("conflict", "etcd keeps exiting, because its data is outdated: this host has returned to an earlier state, or its member was removed", {
      remedy:
        "Replace the member as after a lost disk. Run mesarch token create master on another master's host, and then here: " +
        "mesarch join OTHER_HOST --master --token TOKEN",
    });
  }
}

/** The lines may be from before a repair, so the caller must also see etcd exit. */
export async function logShowsOutdatedData(supervisor: Supervisor): Promise<boolean> {
  return SYMPTOM.test(await supervisor.logTail("etcd", LOG_LINES).catch(() => ""));
}
