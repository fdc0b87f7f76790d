import type { JSX } from "preact";
import type { HistoryEntry } from "../../../frameworks/cron/machine/records.ts";
import type { RunView } from "../../../frameworks/cron/machine/views.ts";
import { Badge } from "../../components/badge.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { formatDuration, formatEnum, NONE } from "../../format.ts";
import { links } from "../../links.ts";
import { OutcomeBadge } from "./job-status.tsx";

type Run = RunView | HistoryEntry;

const runKey = ({ run, attempt, dueAt }: Run): string => `${run}/${attempt}/${dueAt}`;

/** The columns of both tables, around those that differ. */
function columnsWith<Row extends Run>(
  state: (row: Row) => JSX.Element,
  times: readonly Column<Row>[],
): readonly Column<Row>[] {
  const name = ({ run, attempt }: Run): string =>
    attempt > 1 ? `#${run}, attempt ${attempt}` : `#${run}`;
  return [
    {
      header: "Run",
      cell: (row) =>
        row.taskId === undefined ? (
          name(row)
        ) : (
          <a class="nowrap" href={links.task(row.taskId)}>
            {name(row)}
          </a>
        ),
    },
    {
      header: "State",
      cell: (row) => (
        <>
          {state(row)}
          {row.message && <small class="reason">{row.message}</small>}
          {"launchFailure" in row && <small class="reason">{row.launchFailure}</small>}
        </>
      ),
    },
    { header: "Trigger", cell: ({ trigger }) => formatEnum(trigger) },
    { header: "Due", cell: ({ dueAt }) => <Time ms={dueAt} /> },
    ...times,
    { header: "Host", cell: ({ host }) => <span class="truncate">{host ?? NONE}</span> },
    {
      header: "Logs",
      hideHeader: true,
      align: "right",
      cell: ({ taskId }) => taskId && <a href={links.task(taskId, { tab: "logs" })}>Logs</a>,
    },
  ];
}

const CURRENT = columnsWith<RunView>(
  ({ state }) => (
    <Badge tone={state === "running" || state === "starting" ? "info" : "warn"}>
      {formatEnum(state)}
    </Badge>
  ),
  [{ header: "Started", cell: ({ startedAt }) => <Time ms={startedAt} /> }],
);

const PAST = columnsWith<HistoryEntry>(
  ({ outcome }) => <OutcomeBadge outcome={outcome} />,
  [
    {
      header: "Duration",
      align: "right",
      cell: ({ startedAt, endedAt }) =>
        startedAt === undefined ? NONE : formatDuration(endedAt - startedAt),
    },
  ],
);

export function CurrentRuns({ runs }: { readonly runs: readonly RunView[] }): JSX.Element {
  return (
    <Card title="Current runs" flush>
      <Table label="current runs" columns={CURRENT} rows={runs} rowKey={runKey} />
    </Card>
  );
}

export function PastRuns({ history }: { readonly history: readonly HistoryEntry[] }): JSX.Element {
  const live = { data: history, error: undefined, refresh: () => {} };
  return (
    <Card title="Past runs" flush>
      <LocalList
        label="past runs"
        live={live}
        columns={PAST}
        rowKey={runKey}
        empty={<Empty icon="clock" title="No run has ended yet" />}
      />
    </Card>
  );
}
