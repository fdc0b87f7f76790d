/** Shows gaps with their bounds, the availability, and the stalls. */
import type { JSX } from "preact";
import {
  availabilityOf,
  formatAvailability,
  formatGap,
  isServing,
  type RecordedGap,
} from "../../../core/model/availability.ts";
import { Badge } from "../../components/badge.tsx";
import { Card, Stat } from "../../components/page.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { now } from "../../components/time.tsx";
import { query } from "../../data/client.ts";
import { useLive } from "../../data/use-live.ts";
import { formatDuration, formatMeasured, formatTime, NONE } from "../../format.ts";
import type { Leadership } from "./failovers.ts";

const STATUS_EVERY_MS = 2_000;
const STALLS_SHOWN = 50;

const formatLength = (ms: number): string =>
  ms < 100_000 ? formatMeasured(ms) : formatDuration(ms);

export function gapText(gap: RecordedGap | undefined): string {
  return gap === undefined ? NONE : formatGap(gap, formatLength);
}

interface AvailabilityProps {
  readonly history: readonly Leadership[];
  /** How far back it reaches. Default: to the oldest term. */
  readonly spanMs: number | undefined;
}

export function AvailabilityStat({ history, spanMs }: AvailabilityProps): JSX.Element {
  const status = useLive((signal) => query("getStatus", {}, signal), [], {
    kinds: ["leader"],
    everyMs: STATUS_EVERY_MS,
  });
  const hasLeader =
    status.data !== undefined && status.error === undefined && isServing(status.data);
  const sum = hasLeader
    ? availabilityOf(history, now.value, spanMs && now.value - spanMs)
    : undefined;
  return (
    <Stat label="Availability" value={sum === undefined ? NONE : formatAvailability(sum)}>
      {status.data !== undefined && !hasLeader && "no leader serves now"}
      {sum &&
        `${sum.uncertainMs > 0 && !sum.mayLackGaps ? "or more, " : ""}in ${formatDuration(sum.spanMs)}`}
      {sum && sum.drillMs > 0 && `; drills took ${formatLength(sum.drillMs)}`}
      {sum?.mayLackGaps && "; older leaders did not record all gaps"}
    </Stat>
  );
}

const columns: readonly Column<RecordedGap & { readonly master: string }>[] = [
  { header: "Began", cell: ({ beganAtMs }) => <span class="nowrap">{formatTime(beganAtMs)}</span> },
  {
    header: "Leader",
    cell: ({ master, drill }) => (
      <span class="row">
        <span class="truncate">{master}</span>
        {drill !== undefined && <Badge tone="accent">Drill</Badge>}
      </span>
    ),
  },
  { header: "Gap", align: "right", cell: (stall) => <span class="nowrap">{gapText(stall)}</span> },
];

export function StallsCard({
  history,
}: {
  readonly history: readonly Leadership[];
}): JSX.Element | null {
  const rows = history.flatMap(
    ({ master, stalls }) =>
      stalls?.listed.toReversed().map((stall) => ({ ...stall, master })) ?? [],
  );
  if (rows.length === 0) return null;
  return (
    <Card
      title="Stalls"
      aside={<span class="muted">The leader stayed, but could not serve calls</span>}
      flush
    >
      <Table
        label="stalls"
        columns={columns}
        rows={rows.slice(0, STALLS_SHOWN)}
        rowKey={({ beganAtMs }) => String(beganAtMs)}
      />
    </Card>
  );
}
