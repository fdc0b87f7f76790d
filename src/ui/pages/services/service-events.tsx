import type { JSX } from "preact";
import type { HistoryEvent } from "../../../frameworks/services/views.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { HealthBadge } from "../../components/health.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";
import { pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatCount, formatDuration, formatEnum } from "../../format.ts";
import { links } from "../../links.ts";

type Row = HistoryEvent & { readonly key: string };

const TONES: Readonly<Partial<Record<HistoryEvent["kind"], Tone>>> = {
  rollout: "info",
  scale: "accent",
  restart: "bad",
  check: "warn",
};

const COLUMNS: readonly Column<Row>[] = [
  { header: "Time", cell: ({ at }) => <Time ms={at} /> },
  {
    header: "Event",
    cell: ({ kind, state, message }) =>
      state === undefined ? (
        <Badge tone={TONES[kind]}>{formatEnum(kind)}</Badge>
      ) : (
        <HealthBadge health={{ state, reason: message }} />
      ),
  },
  {
    header: "Details",
    cell: ({ message, author, count, at, firstAt = at }) => (
      <>
        <span class="reason">{message}</span>
        {author !== undefined && <small class="reason">by {author}</small>}
        {count !== undefined && (
          <small>{`${formatCount(count, "time")} in ${formatDuration(at - firstAt)}`}</small>
        )}
      </>
    ),
  },
  {
    header: "Instance",
    cell: ({ indexes, taskId }) => {
      const names = indexes?.map((index) => `#${index}`).join(", ");
      return taskId === undefined ? names : <a href={links.task(taskId)}>{names ?? "Task"}</a>;
    },
  },
];

export function ServiceEvents({ id }: { readonly id: string }): JSX.Element {
  const load = async (signal: AbortSignal): Promise<Row[]> => {
    const events = await readFramework<HistoryEvent[]>(
      "services",
      `events/${pathSegment(id)}`,
      signal,
    );
    return events.map((event, position) => ({ ...event, key: String(position) })).reverse();
  };
  const live = useLive(load, [id], { everyMs: 2_000 });
  return (
    <Card flush>
      <LocalList
        label="events"
        live={live}
        columns={COLUMNS}
        rowKey={({ key }) => key}
        empty={<Empty icon="clock" title="No events yet" />}
      />
    </Card>
  );
}
