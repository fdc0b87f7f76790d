import type { JSX } from "preact";
import { failoverGap, gapsOf } from "../../../core/model/availability.ts";
import { epochText, NO_EPOCH } from "../../../util/base/epoch.ts";
import { Action } from "../../components/action.tsx";
import { Badge, Notice } from "../../components/badge.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card, Page, Stat } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { now, Time } from "../../components/time.tsx";
import { command } from "../../data/client.ts";
import { may } from "../../data/permissions.ts";
import { useList } from "../../data/use-list.ts";
import type { Live } from "../../data/use-live.ts";
import { formatCount, formatNumber, formatTime } from "../../format.ts";
import { isFailover, type Leadership, phasesOf } from "./failovers.ts";
import { AvailabilityStat, gapText, StallsCard } from "./gaps.tsx";
import { type Leaders, type Master, useLeaders } from "./masters.tsx";
import { CauseBadge, CAUSES, PhaseBar, Waterfall } from "./phases.tsx";
import { Timeline } from "./timeline.tsx";
import { useFailoverLink } from "./use-failover-link.ts";

const HISTORY_LIMIT = 200;
const MINUTE_MS = 60_000;
const RANGES = new Map([
  ["10m", { title: "Last 10 minutes", spanMs: 10 * MINUTE_MS }],
  ["1h", { title: "Last hour", spanMs: 60 * MINUTE_MS }],
  ["24h", { title: "Last 24 hours", spanMs: 24 * 60 * MINUTE_MS }],
  ["7d", { title: "Last 7 days", spanMs: 7 * 24 * 60 * MINUTE_MS }],
]);

export function LeadershipPage(): JSX.Element {
  const live = useLeaders(HISTORY_LIMIT);
  return (
    <Page
      title="Leadership"
      description="Which master led when, and what each failover cost."
      actions={live.data && <StepDown masters={live.data.masters} />}
    >
      <Loaded live={live}>{(leaders) => <LeadershipDetails {...leaders} />}</Loaded>
    </Page>
  );
}

function StepDown({ masters }: { readonly masters: readonly Master[] }): JSX.Element {
  const leader = masters.find(({ role }) => role === "leader")?.name;
  async function stepDown(): Promise<string> {
    await command("stepDown", {});
    return "The leader has stepped down";
  }
  return (
    <Action
      label="Step down"
      title={`Hand leadership over from ${leader}?`}
      permitted={may("stepDown") && leader !== undefined && masters.length > 1}
      run={stepDown}
    >
      <p>
        The leader answers the calls under way, and then a standby takes over. Tasks keep running.
      </p>
    </Action>
  );
}

function LeadershipDetails({ masters, history }: Leaders): JSX.Element {
  const { filters, update } = useList();
  const wanted = filters["failover"];
  const selected = wanted ? history.find(({ number }) => String(number) === wanted) : history[0];
  const spanMs = RANGES.get(filters["range"] ?? "")?.spanMs;
  const sinceMs = spanMs === undefined ? 0 : now.value - spanMs;
  const gaps = history
    .flatMap(gapsOf)
    .filter(({ beganAtMs, durationMs }) => beganAtMs + durationMs >= sinceMs)
    .sort((a, b) => a.durationMs - b.durationMs);
  const failovers = history.filter((each) => isFailover(each) && each.electedAtMs >= sinceMs);
  const leader = masters.find(({ role }) => role === "leader");
  const range = (
    <select
      aria-label="Time range"
      value={filters["range"] ?? ""}
      onChange={(event) => update({ range: event.currentTarget.value })}
    >
      <option value="">
        {history.length < HISTORY_LIMIT ? "Whole history" : `Last ${HISTORY_LIMIT} leaders`}
      </option>
      {[...RANGES].map(([value, { title }]) => (
        <option value={value}>{title}</option>
      ))}
    </select>
  );
  return (
    <>
      <div class="stats">
        <Stat label="Leader" value={leader?.name ?? "None"}>
          {leader !== undefined && leader.name === history[0]?.master && (
            <span>
              elected <Time ms={history[0].electedAtMs} />
            </span>
          )}
        </Stat>
        <Stat label="Failovers" value={formatNumber(failovers.length)}>
          {formatNumber(
            failovers.filter(({ drill, cause }) => drill === undefined && cause !== "handover")
              .length,
          )}{" "}
          unplanned
        </Stat>
        <Stat label="Median gap" value={gapText(gaps[Math.ceil(gaps.length / 2) - 1])}>
          without service
        </Stat>
        <Stat label="Longest gap" value={gapText(gaps.at(-1))}>
          without service
        </Stat>
        <AvailabilityStat history={history} spanMs={spanMs} />
      </div>
      <Card title="Timeline" aside={range}>
        <Timeline history={history} masters={masters} spanMs={spanMs} selected={selected?.number} />
      </Card>
      {selected && <FailoverCard leadership={selected} />}
      {wanted && !selected && (
        <Notice tone="warn" title={`Failover ${wanted} was not found`}>
          This page has at most the last {HISTORY_LIMIT} leaders. Select one below.
        </Notice>
      )}
      <Card title="History" flush>
        <FailoverList
          label="leaders"
          history={history}
          selected={selected}
          empty={<div class="card-body muted">No master has led yet.</div>}
        />
      </Card>
      <StallsCard history={history} />
    </>
  );
}

function FailoverCard({ leadership }: { readonly leadership: Leadership }): JSX.Element {
  const {
    master,
    previousMaster,
    cause,
    electedAtMs,
    tasksCarried,
    agentsKnown,
    epoch,
    phases,
    traceparent,
    drill,
  } = leadership;
  const traceId = traceparent.split("-")[1];
  const badges = (
    <span class="row">
      <CauseBadge cause={cause} />
      {drill !== undefined && <Badge tone="accent">Drill</Badge>}
      <span class="muted">{formatTime(electedAtMs)}</span>
    </span>
  );
  return (
    <Card
      title={
        isFailover(leadership)
          ? `Failover from ${previousMaster} to ${master}`
          : `Start of ${master}`
      }
      aside={badges}
    >
      <p>
        {CAUSES[cause]?.meaning} {master} took over {formatCount(tasksCarried, "task")} and{" "}
        {formatCount(agentsKnown, "agent")} in epoch {epochText(epoch ?? NO_EPOCH)}.
        {traceId && <span class="muted"> Trace {traceId}</span>}
      </p>
      <Waterfall phases={phasesOf(phases)} />
    </Card>
  );
}

interface FailoverListProps {
  readonly label: string;
  readonly history: readonly Leadership[];
  readonly selected?: Leadership | undefined;
  readonly empty: JSX.Element;
}

export function FailoverList({ label, history, selected, empty }: FailoverListProps): JSX.Element {
  const linkTo = useFailoverLink();
  const lengthOf = ({ phases }: Leadership): number =>
    Math.max(phases?.loadedMs ?? 0, phases?.agentsConfirmedMs ?? 0);
  const scaleMs = Math.max(0, ...history.filter(isFailover).map(lengthOf));
  const columns: readonly Column<Leadership>[] = [
    {
      header: "Elected",
      id: "time",
      sortBy: ({ number }) => number,
      cell: ({ number, electedAtMs }) => (
        <a class="nowrap" href={linkTo(number)} onClick={() => scrollTo(0, 0)}>
          {formatTime(electedAtMs)}
        </a>
      ),
    },
    {
      header: "Leader",
      id: "leader",
      sortBy: ({ master }) => master,
      cell: ({ master, previousMaster }) => (
        <span class="truncate">{previousMaster ? `${previousMaster} → ${master}` : master}</span>
      ),
    },
    {
      header: "Cause",
      cell: ({ cause, drill }) => (
        <span class="row">
          <CauseBadge cause={cause} />
          {drill !== undefined && <Badge tone="accent">Drill</Badge>}
        </span>
      ),
    },
    {
      header: "Phases",
      cell: (each) =>
        isFailover(each) && <PhaseBar phases={phasesOf(each.phases)} scaleMs={scaleMs} />,
    },
    {
      header: "Gap",
      id: "gap",
      align: "right",
      sortBy: (each) => failoverGap(each)?.durationMs ?? 0,
      cell: (each) => <span class="nowrap">{gapText(failoverGap(each))}</span>,
    },
    {
      header: "Tasks",
      id: "tasks",
      align: "right",
      sortBy: ({ tasksCarried }) => tasksCarried,
      cell: ({ tasksCarried }) => formatNumber(tasksCarried),
    },
  ];
  const live: Live<readonly Leadership[]> = { data: history, error: undefined, refresh() {} };
  const options = Object.fromEntries(
    Object.entries(CAUSES).map(([cause, { title }]) => [cause, title]),
  );
  return (
    <LocalList
      label={label}
      live={live}
      columns={columns}
      rowKey={({ number }) => String(number)}
      isSelected={(row) => row === selected}
      searchIn={({ master, previousMaster, drill = "" }) => [master, previousMaster, drill]}
      filters={[
        { id: "cause", label: "Cause", options, matches: ({ cause }, value) => cause === value },
      ]}
      empty={empty}
    />
  );
}
