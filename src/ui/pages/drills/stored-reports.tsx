/** The reports that the cluster keeps, wherever their drills were started. */
import type { JSX } from "preact";
import { describeFailedShare, type DrillReport } from "../../../core/model/drill-report.ts";
import { decodeReport } from "../../../core/model/stored-drill-report.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Empty, Loaded } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { query } from "../../data/client.ts";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { formatMeasured, formatTime, NONE } from "../../format.ts";
import { pageUrl } from "../../links.ts";
import { NO_EFFECT, Report, Verdict, VERDICTS } from "./drill-progress.tsx";
import { drillRun } from "./drill-run.ts";

const COLUMNS: readonly Column<DrillReport>[] = [
  {
    header: "Started",
    cell: (report) => <span class="nowrap">{formatTime(Date.parse(report.started_at))}</span>,
  },
  { header: "Fault", cell: ({ kind, name }) => <span class="truncate">{name ?? kind}</span> },
  {
    header: "Verdict",
    cell: (report) => (
      <span class="row">
        <Badge tone={VERDICTS[report.verdict].tone}>{VERDICTS[report.verdict].title}</Badge>
        {report.effect_seen === false && <Badge tone="warn">{NO_EFFECT}</Badge>}
        {report.recoveries?.some(({ lost_ms: lostMs }) => lostMs > 0) && (
          <Badge tone="warn">Writes were lost</Badge>
        )}
        {report.urls && <small>{describeFailedShare(report)}</small>}
      </span>
    ),
  },
  {
    header: "Rounds",
    align: "right",
    cell: ({ rounds, completed_rounds: completed }) =>
      completed === undefined ? rounds : `${completed} of ${rounds}`,
  },
  {
    header: "Longest",
    align: "right",
    cell: ({ failover_ms: { max } }) => (max === null ? NONE : formatMeasured(max)),
  },
  { header: "Objective", align: "right", cell: (report) => formatMeasured(report.objective_ms) },
  { header: "Findings", align: "right", cell: ({ findings }) => findings.length },
];

async function load(signal: AbortSignal): Promise<DrillReport[]> {
  const { reports } = await query("listDrillReports", {}, signal);
  return reports.flatMap((json) => decodeReport(json) ?? []);
}

/** The card is above the table, where it may be out of view. */
function reveal(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: "center" });
}

export function StoredReports(): JSX.Element {
  const live = useLive(load, [drillRun.value?.outcome !== undefined], { keep: true });
  const selectedId = useList().filters["report"];
  const selected = live.data?.find(({ id }) => id === selectedId);
  const details: Column<DrillReport> = {
    header: "Details",
    hideHeader: true,
    align: "right",
    cell: ({ id }) => (
      <a class="button small" href={pageUrl(["drills"], { report: id })}>
        Show
      </a>
    ),
  };
  return (
    <>
      {selected && (
        <Card key={selected.id} title={`Report ${selected.id}`}>
          <div ref={reveal}>
            <Verdict report={selected} />
          </div>
          <Report report={selected} />
        </Card>
      )}
      {selectedId && live.data && !selected && (
        <Notice tone="warn" title={`Report ${selectedId} was not found`}>
          The cluster keeps only its recent reports.
        </Notice>
      )}
      <Card title="Reports" flush>
        <Loaded live={live}>
          {(reports) =>
            reports.length === 0 ? (
              <Empty icon="drill" title="The cluster has no reports yet">
                Run a drill above, or on a schedule with <code>mesarch drill run</code>
              </Empty>
            ) : (
              <Table
                label="reports"
                columns={[...COLUMNS, details]}
                rows={reports}
                rowKey={({ id }) => id}
                isSelected={(row) => row === selected}
              />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}
