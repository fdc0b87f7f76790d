import type { JSX } from "preact";
import { failoverGap } from "../../../core/model/availability.ts";
import { isAboutSecurity } from "../../../core/model/problems/cluster.ts";
import type { EtcdMember } from "../../../wire/gen/mesarch/v1/overview.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { Capacity } from "../../components/capacity.tsx";
import { Card, Page, Stat } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { TASK_STATES } from "../../components/task-state.tsx";
import { Time } from "../../components/time.tsx";
import { type AnswerOf, type Json, query } from "../../data/client.ts";
import { connection } from "../../data/connection.ts";
import { isStale } from "../../data/staleness.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatEnum, formatNumber, formatSize, NONE } from "../../format.ts";
import { links } from "../../links.ts";
import { isFailover } from "../leadership/failovers.ts";
import { gapText } from "../leadership/gaps.tsx";
import { type Leaders, MasterTable, useLeaders } from "../leadership/masters.tsx";
import { Timeline } from "../leadership/timeline.tsx";
import { Attention } from "./attention.tsx";

type Status = AnswerOf<"getStatus">;

const RECENT_LEADERS = 10;

export function Overview(): JSX.Element {
  const status = useLive((signal) => query("getStatus", { overview: true }, signal), [], {
    kinds: ["leader", "agent", "framework", "task"],
  });
  const leaders = useLeaders(RECENT_LEADERS);
  return (
    <Page
      title="Overview"
      description={status.data?.clusterId ? `Cluster ${status.data.clusterId}` : undefined}
    >
      <Loaded live={status}>
        {(data) => (
          <>
            <Attention status={data} />
            {data.overview?.warnings.filter(isAboutSecurity).map(({ message, remedy }) => (
              <Notice tone="warn" title={message.charAt(0).toUpperCase() + message.slice(1)}>
                {remedy}
              </Notice>
            ))}
            <Figures status={data} leaders={leaders.data} />
            <div class="columns">
              <Card title="Allocated resources">
                {Object.values(data.overview?.capacity ?? {}).some((amount) => amount > 0) ? (
                  <Capacity total={data.overview!.capacity} used={data.overview!.used} large />
                ) : data.agentsUnreachable > 0 ? (
                  <Empty icon="agent" title="Every agent is unreachable or down" />
                ) : (
                  <Empty icon="agent" title="No agents">
                    Run <code>mesarch agent</code> on a host to add it.
                  </Empty>
                )}
              </Card>
              <Card title="Recent leaders" aside={<a href={links.leadership()}>All failovers</a>}>
                <Loaded live={leaders}>
                  {({ history, masters }) => <Timeline history={history} masters={masters} />}
                </Loaded>
              </Card>
            </div>
            <div class="columns">
              <Card title="Masters" flush>
                <Loaded live={leaders}>{({ masters }) => <MasterTable masters={masters} />}</Loaded>
              </Card>
              <Card
                title="etcd"
                aside={
                  data.storeQuotaBytes > 0 && (
                    <span class="muted">{`${formatSize(data.storeUsedBytes)} of ${formatSize(data.storeQuotaBytes)} used`}</span>
                  )
                }
                flush
              >
                <Table
                  label="etcd members"
                  columns={etcdColumns}
                  rows={data.overview?.etcd ?? []}
                  rowKey={({ endpoint }) => endpoint}
                />
              </Card>
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}

const etcdColumns: readonly Column<Json<EtcdMember>>[] = [
  {
    header: "Member",
    cell: ({ endpoint, version, error }) => (
      <>
        <strong class="truncate">{endpoint.replace(/^\w+:\/\//, "")}</strong>
        <small class={error ? "reason" : undefined}>{error || version}</small>
      </>
    ),
  },
  {
    header: "State",
    cell: ({ healthy, isLeader }) =>
      !healthy ? (
        <Badge tone="bad">Unhealthy</Badge>
      ) : isLeader ? (
        <Badge tone="accent">Leader</Badge>
      ) : (
        <Badge tone="good">Follower</Badge>
      ),
  },
  {
    header: "Size",
    align: "right",
    cell: ({ usedBytes }) => (usedBytes > 0 ? formatSize(usedBytes) : NONE),
  },
];

/** A count that needs attention, as a link to its list. Nothing for zero. */
function Exception({
  count = 0,
  text,
  href,
}: {
  readonly count: number | undefined;
  readonly text: string;
  readonly href: string;
}): JSX.Element | null {
  return count > 0 ? (
    <a class="stat-exception" href={href}>{`${formatNumber(count)} ${text}`}</a>
  ) : null;
}

function Figures({
  status,
  leaders,
}: {
  readonly status: Status;
  readonly leaders: Leaders | undefined;
}): JSX.Element {
  // A standby's status names the last leader in the registry, even if that master has stopped leading.
  const leader = connection.value.state === "leaderless" ? "" : status.leader;
  const {
    masters,
    agentsIn,
    agentsConnected,
    agentsUnreachable,
    agentsDown = 0,
    frameworksActive,
    frameworksKnown,
    tasks,
    overview,
  } = status;
  // Only a leader knows the connections of agents and frameworks.
  const knowsConnections = leader !== "" && !isStale.value;
  const failover = leaders?.history.find(isFailover);
  const gap = failover && failoverGap(failover);
  return (
    <div class="stats">
      <Stat label="Leader" value={leader || "None"} href={links.leadership()}>
        {knowsConnections
          ? formatCount(Math.max(0, masters - 1), "standby")
          : formatCount(masters, "master")}
      </Stat>
      <Stat
        label="Agents"
        value={formatNumber(knowsConnections ? agentsConnected : agentsIn)}
        href={links.agents()}
      >
        {knowsConnections ? "connected" : "registered"}
        <Exception
          count={knowsConnections ? agentsIn - agentsConnected : 0}
          text="disconnected"
          href={links.agents({ state: "disconnected" })}
        />
        <Exception
          count={status.agentsSilent}
          text="silent"
          href={links.agents({ state: "silent" })}
        />
        <Exception
          count={agentsUnreachable - agentsDown}
          text="unreachable"
          href={links.agents({ state: "unreachable" })}
        />
        <Exception
          count={agentsDown}
          text="down for maintenance"
          href={links.agents({ state: "maintenance" })}
        />
        <Exception
          count={status.agentsDeactivated}
          text="deactivated"
          href={links.agents({ state: "deactivated" })}
        />
        <Exception
          count={overview?.agentsDraining}
          text="draining"
          href={links.agents({ state: "draining" })}
        />
        <Exception
          count={overview?.agentsDrained}
          text="drained"
          href={links.agents({ state: "drained" })}
        />
      </Stat>
      <Stat label="Tasks" value={formatNumber(tasks["TASK_RUNNING"] ?? 0)} href={links.tasks()}>
        running
        {Object.keys(TASK_STATES).map(
          (state) =>
            state !== "TASK_RUNNING" && (
              <Exception
                count={tasks[state]}
                text={formatEnum(state, "TASK_").toLowerCase()}
                href={links.tasks({ state })}
              />
            ),
        )}
      </Stat>
      <Stat
        label="Frameworks"
        value={formatNumber(knowsConnections ? frameworksActive : frameworksKnown)}
        href={links.frameworks()}
      >
        {knowsConnections ? "active" : "registered"}
        <Exception
          count={knowsConnections ? frameworksKnown - frameworksActive : 0}
          text="disconnected"
          href={links.frameworks({ state: "disconnected" })}
        />
      </Stat>
      <Stat
        label="Last failover"
        value={gapText(gap)}
        href={failover && links.leadership({ failover: String(failover.number) })}
      >
        {failover === undefined ? "none so far" : <Time ms={failover.electedAtMs} />}
      </Stat>
    </div>
  );
}
