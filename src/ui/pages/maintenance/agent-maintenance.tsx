/** The progress of a drain, and how frameworks have responded to a coming unavailability. */
import type { JSX } from "preact";
import { type WindowPhase, windowPhase } from "../../../core/model/machines.ts";
import type { DrainReport } from "../../../frameworks/services/drain-views.ts";
import { shellQuoteIfNeeded } from "../../../util/base/shell-quote.ts";
import type {
  AgentMaintenance as Message,
  FrameworkMaintenance,
} from "../../../wire/gen/mesarch/v1/maintenance.ts";
import type { Unavailability } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { Card, Facts } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import { now, Time } from "../../components/time.tsx";
import { type Json, query } from "../../data/client.ts";
import { FrameworkUnavailable, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatDuration, formatEnum, formatTime, NONE } from "../../format.ts";
import { links } from "../../links.ts";

export type AgentMaintenance = Json<Message>;

const NANOSECONDS_PER_MS = 1e6;

export function startOf(unavailability: Json<Unavailability> | undefined): number | undefined {
  return unavailability && Number(unavailability.start?.nanoseconds ?? 0) / NANOSECONDS_PER_MS;
}

function durationOf({ duration }: Json<Unavailability> = {}): number | undefined {
  return duration && Number(duration.nanoseconds ?? 0) / NANOSECONDS_PER_MS;
}

export function durationText(unavailability: Json<Unavailability> | undefined): string {
  const ms = durationOf(unavailability);
  return ms === undefined ? "No end" : formatDuration(ms);
}

export function phaseOf(window: Json<Unavailability> | undefined): WindowPhase {
  return windowPhase(startOf(window) ?? Infinity, durationOf(window), now.value);
}

/** The agent's maintenance window, unless the deadline of its drain comes first. */
export function windowOf({
  unavailability,
  drain,
}: AgentMaintenance): Json<Unavailability> | undefined {
  return Math.round(startOf(unavailability) ?? 0) === drain?.deadlineMs
    ? undefined
    : unavailability;
}

/** When the drain kills the tasks that remain. */
export function deadlineOf({ drain }: AgentMaintenance): number | undefined {
  return drain?.drained === false ? drain.deadlineMs : undefined;
}

/** The progress of a drain, and what holds it up. */
export function Progress({ agent }: { readonly agent: AgentMaintenance }): JSX.Element {
  const { agentId, drain, tasks, connection } = agent;
  const isDraining = drain?.drained === false;
  return (
    <>
      {progressText(agent)}
      {isDraining && connection !== "connected" && (
        <small class="reason">The agent is {connection}.</small>
      )}
      {isDraining && drain.safe !== undefined && tasks > 0 && <AwaitedServices agentId={agentId} />}
    </>
  );
}

function AwaitedServices({ agentId }: { readonly agentId: string }): JSX.Element {
  const path = `drain-impact?agent=${encodeURIComponent(agentId)}`;
  const { data, error } = useLive(
    (signal) => readFramework<DrainReport>("services", path, signal),
    [path],
  );
  const isAbsent = error instanceof FrameworkUnavailable && error.outage === "absent";
  return (
    <>
      {error !== undefined && !isAbsent && (
        <small class="reason">The services cannot be checked. {error.message}</small>
      )}
      {data?.services.map(({ message }) => (
        <small class="reason">{message}</small>
      ))}
    </>
  );
}

function progressText({ drain, tasks, executors, pendingOperations }: AgentMaintenance): string {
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
        {({ agents }) => agents.map((agent) => <Details agent={agent} />)}
      </Loaded>
    </Card>
  );
}

function Details({ agent }: { readonly agent: AgentMaintenance }): JSX.Element {
  const { machine, drain, frameworks } = agent;
  if (machine?.down) {
    return (
      <Notice tone="info" title="This host is down as planned">
        Its agent is kept out of the cluster, and keeps its volumes. To end that, run{" "}
        <code>mesarch maintenance up {shellQuoteIfNeeded(machine.hostname || machine.ip)}</code>
      </Notice>
    );
  }
  const [window, deadlineMs] = [windowOf(agent), deadlineOf(agent)];
  return (
    <Facts
      facts={[
        ["Progress", <Progress agent={agent} />],
        ["Mode", drain?.safe && "Waits for services, and for frameworks that decline"],
        ["Drain started", drain && <Time ms={drain.startedMs} />],
        [
          drain?.safe ? "Deadline for other tasks" : "Deadline for kills",
          deadlineMs !== undefined && <Time ms={deadlineMs} />,
        ],
        [
          "Window",
          window &&
            `${formatEnum(phaseOf(window))}. Start: ${formatTime(startOf(window)!)}. Duration: ${durationText(window).toLowerCase()}.`,
        ],
        ["Afterwards", drain?.markGone && "The agent is marked as gone"],
        ["Frameworks", frameworks.length > 0 && <FrameworkResponses frameworks={frameworks} />],
      ]}
    />
  );
}
