/** The history of changes. The leader filters and pages the entries. */
import type { JSX } from "preact";
import { droppedText } from "../../../core/model/change-history.ts";
import { PagedList } from "../../components/list.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { type AnswerOf, query } from "../../data/client.ts";
import { PAGE_SIZE } from "../../data/list-state.ts";
import { useList } from "../../data/use-list.ts";
import { useLive } from "../../data/use-live.ts";
import { formatTime, NONE } from "../../format.ts";
import "./history.css";

const HOUR_MS = 3_600_000;
const PERIODS = { 1: "Last hour", 24: "Last day", 168: "Last week", 720: "Last 30 days" };

const columns: readonly Column<AnswerOf<"listChanges">["entries"][number]>[] = [
  { header: "Time", cell: ({ timeMs }) => <Time ms={timeMs} /> },
  {
    header: "Person",
    cell: ({ holder, team }) => <Lines main={holder} details={[team !== holder && team]} />,
  },
  { header: "Action", cell: ({ action }) => <span class="nowrap">{action}</span> },
  {
    header: "Subject",
    cell: ({ subject, version }) => <Lines main={subject} details={[version]} />,
  },
  {
    header: "Change",
    cell: ({ fields, note }) => (
      <Lines main={fields.join(", ") || (note ?? "")} details={[fields.length > 0 && note]} />
    ),
  },
  {
    header: "From",
    cell: ({ address, credential }) => <Lines main={address} details={[credential]} />,
  },
];

export function HistoryPage(): JSX.Element {
  const list = useList();
  const [holder, subject, hours] = [
    list.filters["person"]?.trim(),
    list.search.trim(),
    Number(list.filters["hours"]),
  ];
  const live = useLive(
    async (signal) => {
      const sinceMs = hours > 0 ? Math.max(0, Math.floor(Date.now() - hours * HOUR_MS)) : undefined;
      const filter = { holder: holder || undefined, subject: subject || undefined, sinceMs };
      const page: AnswerOf<"listChanges"> = {
        entries: [],
        dropped: [],
        next: Number.parseInt(list.page) || undefined,
      };
      // A page of the leader ends early if few entries match.
      do {
        const { entries, dropped, next } = await query(
          "listChanges",
          { ...filter, before: page.next, limit: PAGE_SIZE - page.entries.length },
          signal,
        );
        Object.assign(page, {
          entries: [...page.entries, ...entries],
          dropped: [...page.dropped, ...dropped],
          next,
        });
      } while (page.next !== undefined && page.entries.length < PAGE_SIZE);
      return { rows: page.entries, next: page.next?.toString(), dropped: page.dropped };
    },
    [holder, subject, hours, list.page],
    { keep: true, everyMs: 15_000 },
  );
  const person = (
    <input
      type="search"
      aria-label="Person"
      placeholder="Person"
      maxLength={254}
      value={list.filters["person"] ?? ""}
      onInput={(event) => list.update({ person: event.currentTarget.value })}
    />
  );
  return (
    <Page
      title="History"
      description="Who changed what. A team sees its own entries, and admins see all."
      actions={person}
    >
      <Card flush>
        <PagedList
          label="changes"
          list={list}
          live={live}
          columns={columns}
          rowKey={({ id }) => String(id)}
          searchLabel="Subject, such as shop/web"
          filters={[{ id: "hours", label: "Time", options: PERIODS }]}
          empty={
            <Empty icon="history" title={holder ? "No changes by this person" : "No changes yet"} />
          }
        />
      </Card>
      {live.data?.dropped.map((gap) => (
        <p class="muted">{droppedText(gap, formatTime(gap.beforeMs))}.</p>
      ))}
    </Page>
  );
}

function Lines({
  main,
  details,
}: {
  readonly main: string;
  readonly details: readonly (string | false | undefined)[];
}): JSX.Element {
  return (
    <>
      <div class="history-text">{main || NONE}</div>
      {details.map((detail) => detail && <small class="history-text">{detail}</small>)}
    </>
  );
}
