import type { JSX } from "preact";
import type { ServiceReport, VersionSummary } from "../../../frameworks/services/api/pages.ts";
import { Badge } from "../../components/badge.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { pathSegment, readFramework } from "../../data/framework-api.ts";
import { type Live, useLive } from "../../data/use-live.ts";
import { formatCount, formatTime } from "../../format.ts";
import { RollBack } from "./service-actions.tsx";

const VALUE_LENGTH = 120;

/** Loads the stored versions, from the newest. */
export function useVersions({ id, version }: ServiceReport): Live<VersionSummary[]> {
  const load = (signal: AbortSignal): Promise<VersionSummary[]> =>
    readFramework("services", `pages/versions/${pathSegment(id)}`, signal);
  return useLive(load, [id, version], { everyMs: 30_000, keep: true });
}

export function Versions({ service }: { readonly service: ServiceReport }): JSX.Element {
  const current = service.version;
  const live = useVersions(service);
  const columns: readonly Column<VersionSummary>[] = [
    {
      header: "Version",
      cell: ({ version }) => (
        <time class="nowrap" dateTime={version} title={version}>
          {formatTime(Date.parse(version))}
        </time>
      ),
    },
    { header: "Changes", cell: (summary) => <Changes {...summary} /> },
    {
      header: "Action",
      hideHeader: true,
      align: "right",
      cell: (summary) =>
        summary.version === current ? (
          <Badge tone="accent">Current</Badge>
        ) : (
          <RollBack service={service} to={summary} />
        ),
    },
  ];
  return (
    <Card flush>
      <LocalList
        label="versions"
        live={live}
        columns={columns}
        rowKey={({ version }) => version}
        empty={<Empty title="No versions" />}
      />
    </Card>
  );
}

export function Changes({ changes, omittedChanges }: VersionSummary): JSX.Element {
  if (changes === undefined) return <span class="muted">The oldest stored version</span>;
  if (changes.length === 0)
    return <span class="muted">A restart, or a change of hidden values</span>;
  return (
    <ul class="changes mono">
      {changes.map(({ field, from, to }) => (
        <li>
          {field}: <del>{valueText(from)}</del> → <ins>{valueText(to)}</ins>
        </li>
      ))}
      {omittedChanges > 0 && (
        <li class="muted">and {formatCount(omittedChanges, "other change")}</li>
      )}
    </ul>
  );
}

function valueText(value: unknown): string {
  const text = value === undefined ? "none" : JSON.stringify(value);
  return text.length > VALUE_LENGTH ? `${text.slice(0, VALUE_LENGTH)}…` : text;
}
