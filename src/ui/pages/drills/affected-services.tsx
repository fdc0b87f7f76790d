/** The services that lacked ready instances during a drill. */
import type { JSX } from "preact";
import type { ServiceReport } from "../../../core/model/drill-application.ts";
import type { DrillReport } from "../../../core/model/drill-report.ts";
import { Badge, type Tone } from "../../components/badge.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { formatMeasured, NONE } from "../../format.ts";

const OUTCOMES: ReadonlyMap<string, readonly [Tone, string]> = new Map([
  ["recovered", ["good", "Recovered"]],
  ["degraded", ["bad", "Did not recover"]],
  ["changed", ["neutral", "Changed by its owner"]],
]);

const COLUMNS: readonly Column<ServiceReport>[] = [
  {
    header: "Affected service",
    cell: ({ id }) => (
      <span class="truncate" title={id}>
        {id}
      </span>
    ),
  },
  {
    header: "Outcome",
    cell({ outcome }) {
      // A later release may have further outcomes.
      const [tone, title] = OUTCOMES.get(outcome) ?? ["neutral", outcome];
      return <Badge tone={tone}>{title}</Badge>;
    },
  },
  { header: "Ready before", align: "right", cell: ({ ready_before }) => ready_before },
  { header: "Ready after", align: "right", cell: ({ ready_after }) => ready_after },
  {
    header: "Without a ready instance",
    align: "right",
    cell: ({ down_ms }) => (down_ms === 0 ? NONE : formatMeasured(down_ms)),
  },
];

export function AffectedServices({
  report: { services, services_skipped, abridged },
}: {
  readonly report: DrillReport;
}): JSX.Element {
  if (services === undefined)
    return (
      <p class="muted">
        The services were not compared{services_skipped !== undefined && `: ${services_skipped}`}.
      </p>
    );
  if (services.length === 0)
    return (
      <p class="muted">
        {abridged
          ? "This abridged report lists no affected service."
          : "No service lost a ready instance."}
      </p>
    );
  return (
    <Table label="affected services" columns={COLUMNS} rows={services} rowKey={({ id }) => id} />
  );
}
