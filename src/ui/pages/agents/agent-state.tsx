import type { JSX } from "preact";
import type { AgentView } from "../../../wire/gen/mesarch/v1/operator.ts";
import { Badge } from "../../components/badge.tsx";
import type { Json } from "../../data/client.ts";
import { isStale } from "../../data/staleness.ts";

export type Agent = Json<AgentView>;

const SILENCES: Readonly<Record<string, string>> = {
  overdue: "Overdue",
  diskFailed: "Disk failed",
};

export function agentName({ id, record }: Agent): string {
  return record?.info?.hostname?.trim() || id;
}

/** An agent may be in several states, such as disconnected and draining. */
export function AgentState({
  agent: { record, connected, drainState, machineState, silence },
}: {
  readonly agent: Agent;
}): JSX.Element {
  const standing = record?.standing?.$case;
  if (standing === "goneAt") return <Badge>Gone</Badge>;
  // Such an agent is unreachable as planned.
  if (machineState === "down") return <Badge tone="info">Down for maintenance</Badge>;
  // Only a leader knows which agents are connected.
  const isUnknown = !connected && isStale.value;
  const isActive = connected && !silence && drainState === undefined && !record?.deactivated;
  return (
    <span class="row">
      {standing === "unreachableAt" ? (
        <Badge tone="bad">Unreachable</Badge>
      ) : silence ? (
        <Badge tone="bad">{SILENCES[silence] ?? "Silent"}</Badge>
      ) : isUnknown ? (
        <Badge>Registered</Badge>
      ) : (
        !connected && <Badge tone="warn">Disconnected</Badge>
      )}
      {isActive && <Badge tone="good">Active</Badge>}
      {drainState === "draining" && <Badge tone="warn">Draining</Badge>}
      {drainState === "drained" && <Badge tone="info">Drained</Badge>}
      {drainState === undefined && record?.deactivated && <Badge>Deactivated</Badge>}
      {machineState === "scheduled" && <Badge tone="info">Maintenance window</Badge>}
    </span>
  );
}
