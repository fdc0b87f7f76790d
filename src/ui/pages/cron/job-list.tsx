import type { JSX } from "preact";
import type { JobSummary } from "../../../frameworks/cron/api/pages.ts";
import { Badge } from "../../components/badge.tsx";
import { FrameworkState } from "../../components/framework-state.tsx";
import { HealthCell, healthFilter } from "../../components/health.tsx";
import { PagedList } from "../../components/list.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { readFrameworkList } from "../../data/framework-api.ts";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { NONE } from "../../format.ts";
import { links } from "../../links.ts";
import { OutcomeBadge, Schedule } from "./job-status.tsx";

const COLUMNS: readonly Column<JobSummary>[] = [
  {
    id: "name",
    header: "Job",
    cell: ({ name }) => (
      <a class="truncate" href={links.job(name)}>
        {name}
      </a>
    ),
  },
  { id: "health", header: "Health", cell: (job) => <HealthCell {...job} isJob /> },
  { header: "Schedule", cell: (job) => <Schedule {...job} /> },
  { id: "next", header: "Next run", cell: ({ nextDueAt }) => <Time ms={nextDueAt} /> },
  {
    id: "last",
    header: "Last run",
    cell: ({ last, status }) =>
      status === "running" ? (
        <Badge tone="info">Running</Badge>
      ) : last === undefined ? (
        NONE
      ) : (
        <span class="nowrap">
          <OutcomeBadge outcome={last.outcome} /> <Time ms={last.endedAt} />
        </span>
      ),
  },
  { header: "Owner", cell: ({ owner }) => <span class="truncate">{owner || NONE}</span> },
];

export function JobsPage(): JSX.Element {
  const list = useList();
  const loaded = useLive(
    (signal) => readFrameworkList<JobSummary>("cron", "pages/jobs", list, signal),
    [list],
    { everyMs: 3_000, keep: true },
  );
  const empty = (
    <Empty icon="clock" title="No jobs">
      Define one with <code>mesarch cron apply FILE</code>.
    </Empty>
  );
  return (
    <Page title="Cron" description="Jobs that run on a schedule, after other jobs, or on demand.">
      <FrameworkState name="cron" live={loaded}>
        {(live) => (
          <Card flush>
            <PagedList
              label="jobs"
              list={list}
              live={live}
              columns={COLUMNS}
              filters={[healthFilter({ isJob: true })]}
              rowKey={({ name }) => name}
              empty={empty}
            />
          </Card>
        )}
      </FrameworkState>
    </Page>
  );
}
