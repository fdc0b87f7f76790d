import type { JSX } from "preact";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import type { InstanceView } from "../../../frameworks/services/views.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { formatEnum, NONE } from "../../format.ts";
import { links } from "../../links.ts";

function stateOf({ phase, isReady, stopReason, hostState }: InstanceView): readonly [string, Tone] {
  if (stopReason !== undefined && phase !== "ended") return ["Stopping", "neutral"];
  if (hostState !== undefined)
    return [hostState === "silent" ? "Host silent" : "Agent overdue", "warn"];
  if (phase === "running") return isReady ? ["Ready", "good"] : ["Not ready", "info"];
  return [
    formatEnum(phase),
    phase === "waiting" || phase === "unreachable"
      ? "warn"
      : phase === "ended"
        ? "neutral"
        : "info",
  ];
}

export function Instances({
  service: { instances, runVersion },
}: {
  readonly service: ServiceReport;
}): JSX.Element {
  const columns: readonly Column<InstanceView>[] = [
    {
      id: "index",
      header: "Instance",
      sortBy: ({ index }) => index,
      cell: ({ index, taskId, phase }) =>
        phase === "waiting" ? `#${index}` : <a href={links.task(taskId)}>#{index}</a>,
    },
    {
      id: "state",
      header: "State",
      sortBy: (instance) => stateOf(instance)[0],
      cell: (instance) => (
        <>
          <Badge tone={stateOf(instance)[1]}>{stateOf(instance)[0]}</Badge>
          {instance.stopReason !== undefined && <small>{formatEnum(instance.stopReason)}</small>}
        </>
      ),
    },
    {
      header: "Health",
      cell: ({ healthy, hostState }) =>
        healthy === undefined || hostState !== undefined ? (
          NONE
        ) : (
          <Badge tone={healthy ? "good" : "bad"}>{healthy ? "Healthy" : "Unhealthy"}</Badge>
        ),
    },
    {
      id: "version",
      header: "Version",
      sortBy: (each) => each.runVersion,
      cell: (each) => (each.runVersion === runVersion ? "Current" : "Earlier"),
    },
    {
      id: "host",
      header: "Host",
      sortBy: ({ host }) => host,
      cell: ({ host, agentId }) =>
        agentId === "" ? (
          NONE
        ) : (
          <a class="truncate" href={links.agent(agentId)}>
            {host}
          </a>
        ),
    },
    {
      header: "Ports",
      cell: ({ ports }) =>
        ports.map(({ hostPort, containerPort }) => hostPort ?? containerPort).join(", ") || NONE,
    },
    {
      id: "started",
      header: "Started",
      sortBy: ({ startedAt }) => startedAt ?? 0,
      cell: ({ startedAt }) => <Time ms={startedAt} />,
    },
    {
      header: "Logs",
      hideHeader: true,
      align: "right",
      cell: ({ taskId, phase }) =>
        phase !== "waiting" && <a href={links.task(taskId, { tab: "logs" })}>Logs</a>,
    },
  ];
  return (
    <Card flush>
      <LocalList
        label="instances"
        live={{ data: instances, error: undefined, refresh: () => {} }}
        columns={columns}
        rowKey={({ taskId }) => taskId}
        searchIn={(instance) => [instance.host, instance.taskId, stateOf(instance)[0]]}
        empty={<Empty icon="task" title="No instances" />}
      />
    </Card>
  );
}
