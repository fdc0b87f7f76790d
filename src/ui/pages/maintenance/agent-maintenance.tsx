/** The progress of a drain, and how frameworks have responded to a coming unavailability. */
import type { JSX } from "preact";
import type {
  AgentMaintenance as Message,
  FrameworkMaintenance,
} from "../../../wire/gen/mesarch/v1/maintenance.ts";
import type { Unavailability } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Badge } from "../../components/badge.tsx";
import { Card, Facts } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import { Time } from "../../components/time.tsx";
import { type Json, query } from "../../data/client.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatDuration, NONE } from "../../format.ts";
import { links } from "../../links.ts";

export type AgentMaintenance = Json<Message>;

const NANOSECONDS_PER_MS = 1e6;

export function startOf(unavailability: Json<Unavailability> | undefined): number | undefined {
  return unavailability && Number(unavailability.start?.nanoseconds ?? 0) / NANOSECONDS_PER_MS;
}

export function durationText({ duration }: Json<Unavailability> = {}): string {
  return duration === undefined
    ? "No end"
    : formatDuration(Number(duration.nanoseconds ?? 0) / NANOSECONDS_PER_MS);
}

export function progressText({
  drain,
  tasks,
  executors,
  pendingOperations,
}: AgentMaintenance): string {
  if (drain === undefined) return `Runs ${formatCount(tasks, "task")}`;
  if (drain.drained) return "No tasks are left";
  if (tasks > 0)
    return drain.killAt === undefined
      ? `Killing ${formatCount(tasks, "task")}`
      : `Waiting for ${formatCount(tasks, "task")} to move`;
  if (executors > 0) return `${formatCount(executors, "executor")} left`;
  return pendingOperations > 0
    ? `${formatCount(pendingOperations, "operation")} pending`
    : "Waiting for frameworks to acknowledge the end of their tasks";
}

export function FrameworkResponses({
  frameworks,
}: {
  readonly frameworks: readonly Json<FrameworkMaintenance>[];
}): JSX.Element {
  return (
    <>
      {frameworks.length === 0 && NONE}
      {frameworks.map(({ frameworkId, name, response }) => (
        <div class="row response" key={frameworkId}>
          <a class="truncate" href={links.framework(frameworkId)}>
            {name.trim() || frameworkId}
          </a>
          {response === undefined ? (
            <Badge>No response</Badge>
          ) : response.accepted ? (
            <Badge tone="good">Accepted</Badge>
          ) : (
            <Badge tone="warn">Declined</Badge>
          )}
        </div>
      ))}
    </>
  );
}

export function AgentMaintenanceCard({ agentId }: { readonly agentId: string }): JSX.Element {
  const live = useLive((signal) => query("listAgentMaintenance", { agentId }, signal), [agentId], {
    kinds: ["agent", "task"],
  });
  return (
    <Card title="Maintenance">
      <Loaded live={live}>
        {({ agents }) =>
          agents.map((agent) => (
            <Facts
              facts={[
                ["Progress", progressText(agent)],
                [
                  "Mode",
                  agent.drain?.safe && "Waits for services, and for frameworks that decline",
                ],
                ["Drain started", agent.drain && <Time ms={agent.drain.startedMs} />],
                [
                  "Unavailable",
                  agent.unavailability && <Time ms={startOf(agent.unavailability)} />,
                ],
                ["Afterwards", agent.drain?.markGone && "The agent is marked as gone"],
                [
                  "Frameworks",
                  agent.frameworks.length > 0 && (
                    <FrameworkResponses frameworks={agent.frameworks} />
                  ),
                ],
              ]}
            />
          ))
        }
      </Loaded>
    </Card>
  );
}
