/** The problem of a machine that has a copy of another host's identity (8.22). */
import type { DuplicateHost } from "../../../wire/gen/mesarch/v1/overview.ts";
import { command, type Condition } from "./problem.ts";

export const NEW_HOST_COMMAND = "mesarch join MASTER --token TOKEN --new-host";

export function duplicateCondition({ host, agentId, refused, recorded, hasTasks }: Omit<DuplicateHost, "_unknownFields">): Condition {
  const tasks = hasTasks ? ". It had running tasks, which may now run twice" : "";
  return {
    code: hasTasks ? "duplicate_with_tasks" : "duplicate_host",
    subject: `${host}: ${refused}`,
    title: `Host ${host} has a duplicate`,
    cause: `the machine at ${refused} is refused as a duplicate of ${host}, which has registered from ${recorded}${tasks}`,
    remedy:
      `If the refused machine is a clone, run \`${NEW_HOST_COMMAND}\` on it. ` +
      `If it is the real ${host}, switch the other one off, and run \`mesarch host reclaim\` on the refused host. ` +
      "docs/recover/machine-snapshots.md has the steps. If you have deleted it, remove it from this list.",
    commands: [command("agent forget-duplicates", agentId)],
  };
}
