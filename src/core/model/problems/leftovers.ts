/** The problem of tasks that still run on a host whose agent has lost its work directory (8.20). */
import type { LeftoverHost } from "../../../wire/gen/mesarch/v1/overview.ts";
import { command, type Condition } from "./problem.ts";

export function leftoverCondition({ host, agentId, agentState, count, taskIds, monitorPids }: Omit<LeftoverHost, "_unknownFields">): Condition {
  const more = count > taskIds.length ? ", …" : "";
  const byHand = `their processes on ${host}, which descend from the process ids ${monitorPids.join(", ")}${more}`;
  const remedies: Readonly<Record<string, string>> = {
    registered: "Mark the earlier agent as gone, which ends them. That also gives up its volumes: read docs/recover/losing-a-host.md first.",
    gone: `Their agent is marked as gone, so they are being ended. If this lasts, look at ${byHand}.`,
  };
  return {
    code: "unsupervised_tasks",
    subject: `${host}: ${agentId || "an earlier agent"}`,
    title: `Tasks of an earlier agent still run on ${host}`,
    cause: `an agent on ${host} has lost its work directory, and its tasks run unsupervised: ${count} (${taskIds.join(", ")}${more})`,
    remedy: remedies[agentState] ?? `This cluster does not know their agent on that host. End ${byHand}, or restart that host.`,
    commands: agentState === "registered" ? [command("agent gone", agentId)] : [],
  };
}
