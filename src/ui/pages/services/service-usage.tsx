/** The tab with a service's last day: charts on one time axis, and the rollouts that they mark. */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ServiceReport, VersionSummary } from "../../../frameworks/services/api/pages.ts";
import type { UsageView } from "../../../frameworks/services/features/usage/usage-view.ts";
import { Card } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { FrameworkUnavailable, pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatDuration, formatTime } from "../../format.ts";
import { UsageCharts } from "./usage-charts.tsx";
import { type NumberedRollout, periodOf } from "./usage-series.ts";
import { Changes, useVersions } from "./versions.tsx";

const HOUR_MS = 3_600_000;
const SPANS = [
  { title: "Last 24 hours", spanMs: 24 * HOUR_MS },
  { title: "Last 6 hours", spanMs: 6 * HOUR_MS },
  { title: "Last hour", spanMs: HOUR_MS },
] as const;
const REFRESH_MS = 10_000;
const NO_VERSIONS: readonly VersionSummary[] = [];

export function ServiceUsage({ service }: { readonly service: ServiceReport }): JSX.Element {
  const { id } = service;
  const load = (signal: AbortSignal): Promise<UsageView> =>
    readFramework("services", `usage/${pathSegment(id)}`, signal);
  const live = useLive(load, [id], { everyMs: REFRESH_MS });
  // The page also reports an outage, above the data that it still has.
  const isReported = live.error instanceof FrameworkUnavailable && live.data !== undefined;
  return (
    <Loaded live={isReported ? { ...live, error: undefined } : live}>
      {(view) => <History service={service} view={view} />}
    </Loaded>
  );
}

function History({
  service,
  view,
}: {
  readonly service: ServiceReport;
  readonly view: UsageView;
}): JSX.Element {
  const [spanMs, setSpanMs] = useState(SPANS[0].spanMs);
  const period = useMemo(() => periodOf(view, spanMs), [view, spanMs]);
  const versions = useVersions(service).data ?? NO_VERSIONS;
  if (period === undefined || period.timesMs.length < 2) {
    return (
      <Card flush>
        <Empty icon="clock" title="The first measurements are being collected">
          The charts usually appear within a minute.
        </Empty>
      </Card>
    );
  }
  const select = (
    <select
      aria-label="Period"
      value={spanMs}
      onChange={(event) => setSpanMs(Number(event.currentTarget.value))}
    >
      {SPANS.map((span) => (
        <option value={span.spanMs}>{span.title}</option>
      ))}
    </select>
  );
  return (
    <>
      <Card title="Usage" aside={select}>
        <UsageCharts service={service} period={period} versions={versions} />
        <small>
          Each value is the total of all instances, averaged over {formatDuration(period.stepMs)}. A
          gap means that nothing was measured.
          {period.rollouts.length > 0 && " The numbered lines are rollouts."}
        </small>
      </Card>
      {period.rollouts.length > 0 && <Rollouts rollouts={period.rollouts} versions={versions} />}
    </>
  );
}

function Rollouts({
  rollouts,
  versions,
}: {
  readonly rollouts: readonly NumberedRollout[];
  readonly versions: readonly VersionSummary[];
}): JSX.Element {
  const columns: readonly Column<NumberedRollout>[] = [
    { header: "Mark", cell: ({ number }) => <span class="rollout-mark">{number}</span> },
    { header: "Started", cell: ({ at }) => <span class="nowrap">{formatTime(at)}</span> },
    {
      header: "Changes",
      cell: ({ version }) => {
        const summary = versions.find((each) => each.version === version);
        return summary === undefined ? (
          <span class="muted">Version {version}</span>
        ) : (
          <Changes {...summary} />
        );
      },
    },
  ];
  return (
    <Card title="Rollouts" flush>
      <Table
        label="rollouts"
        columns={columns}
        rows={rollouts.toReversed()}
        rowKey={({ number }) => String(number)}
      />
    </Card>
  );
}
