import type { JSX } from "preact";
import { instanceName } from "../../../core/model/task-name.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import type { InstanceView } from "../../../frameworks/services/views.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { NameLink } from "../../components/cells.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { formatEnum, formatNumber, NONE } from "../../format.ts";
import { links } from "../../links.ts";

function stateOf({
  phase,
  isReady,
  isPrimary,
  stopReason,
  hostState,
  isDiskFailed,
  hold,
}: InstanceView): readonly [string, Tone] {
  if (stopReason === "lent" && phase !== "ended") return ["One-off command", "neutral"];
  if (stopReason !== undefined && phase !== "ended") return ["Stopping", "neutral"];
  if (isDiskFailed) return ["Disk failed", "warn"];
  if (hostState !== undefined)
    return [hostState === "silent" ? "Host silent" : "Agent overdue", "warn"];
  if (phase === "running" && hold !== undefined) return ["Held: data lost", "bad"];
  if (isPrimary === true) return isReady ? ["Primary", "good"] : ["Primary, not ready", "warn"];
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

function Checks({ checks = [], healthy, hostState }: InstanceView): JSX.Element {
  // The results from a silent host are out of date.
  if (hostState !== undefined || (checks.length === 0 && healthy === undefined)) return <>{NONE}</>;
  if (checks.length === 0)
    return <Badge tone={healthy ? "good" : "bad"}>{healthy ? "Healthy" : "Unhealthy"}</Badge>;
  return (
    <>
      {checks.map(({ kind, isPassing, result }) => (
        <div class="check-result">
          <Badge
            tone={isPassing ? "good" : "bad"}
          >{`${formatEnum(kind)} ${isPassing ? "passes" : "fails"}`}</Badge>
          <div>
            <small>{result}</small>
          </div>
        </div>
      ))}
    </>
  );
}

export function Instances({
  service: { id, instances, runVersion },
}: {
  readonly service: ServiceReport;
}): JSX.Element {
  const columns: readonly Column<InstanceView>[] = [
    {
      id: "index",
      header: "Instance",
      sortBy: ({ index }) => index,
      cell: ({ index, taskId, phase }) =>
        phase === "waiting" ? (
          <span class="truncate">{instanceName(id, index)}</span>
        ) : (
          <NameLink href={links.task(taskId)} name={instanceName(id, index)} id={taskId} />
        ),
    },
    {
      id: "state",
      header: "State",
      sortBy: (instance) => stateOf(instance)[0],
      cell: (instance) => (
        <>
          <Badge tone={stateOf(instance)[1]}>{stateOf(instance)[0]}</Badge>
          {instance.stopReason !== undefined && <small>{formatEnum(instance.stopReason)}</small>}
          {instance.runVersion !== runVersion && <small>Earlier version</small>}
        </>
      ),
    },
    { header: "Checks", cell: (instance) => <Checks {...instance} /> },
    {
      id: "restarts",
      header: "Restarts",
      align: "right",
      sortBy: ({ restarts = 0 }) => restarts,
      cell: ({ restarts = 0 }) => formatNumber(restarts),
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
  const isServing = ({ isReady, hostState }: InstanceView): number =>
    Number(isReady && hostState === undefined);
  const unreadyFirst = [...instances].sort((a, b) => isServing(a) - isServing(b));
  return (
    <Card flush>
      <LocalList
        label="instances"
        live={{ data: unreadyFirst, error: undefined, refresh: () => {} }}
        columns={columns}
        rowKey={({ taskId }) => taskId}
        searchIn={(instance) => [
          instanceName(id, instance.index),
          instance.host,
          instance.taskId,
          stateOf(instance)[0],
        ]}
        empty={<Empty icon="task" title="No instances" />}
      />
    </Card>
  );
}
