/** The volumes of a service's instances, with their last copies and backups. */
import type { JSX } from "preact";
import { instanceName } from "../../../core/model/task-name.ts";
import type { LastSave, VolumeProtection } from "../../../core/model/volumes/volume-protection.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Badge, Notice } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { type Column, Table } from "../../components/table.tsx";
import { Time } from "../../components/time.tsx";

type Props = { readonly service: ServiceReport };

const MAX_SHOWN = 10;

const COLUMNS: readonly Column<VolumeProtection>[] = [
  { header: "Instance", cell: ({ service, index }) => instanceName(service, index) },
  { header: "Host", cell: ({ host }) => host },
  { header: "Last copy", cell: ({ copy }) => <Saved save={copy} /> },
  { header: "Host of the copy", cell: ({ copy }) => copy?.host },
  { header: "Last backup", cell: ({ backup }) => <Saved save={backup} /> },
];

export function ServiceVolumes({ service }: Props): JSX.Element | null {
  const { id, protection = [], copies = [] } = service;
  if (protection.length === 0) return null;
  const shown = protection
    .toSorted((a, b) => b.warnings.length - a.warnings.length)
    .slice(0, MAX_SHOWN);
  const moving = copies.filter(
    ({ transfer }) => transfer && transfer.stage !== "done" && transfer.stage !== "failed",
  );
  return (
    <>
      {moving.slice(0, MAX_SHOWN).map(({ index, transfer }) => (
        <Notice key={index} tone="info" title={instanceName(id, index)}>
          <p>
            A {transfer!.kind} from {transfer!.fromHost} is in progress: {transfer!.message}
          </p>
        </Notice>
      ))}
      {shown.flatMap(({ index, warnings }) =>
        warnings.map(({ code, message }) => (
          <Notice key={`${index} ${code}`} tone="warn" title={instanceName(id, index)}>
            <p class="sentence">{message}</p>
          </Notice>
        )),
      )}
      <Card title="Volumes" flush>
        <Table label="volumes" columns={COLUMNS} rows={shown} rowKey={({ index }) => `${index}`} />
        {protection.length > shown.length && (
          <p class="table-footer muted">
            <code>mesarch data copies {id}</code> lists all {protection.length} instances.
          </p>
        )}
      </Card>
    </>
  );
}

function Saved({ save }: { readonly save: LastSave | undefined }): JSX.Element {
  if (save === undefined) return <span class="muted">Not configured</span>;
  return (
    <span class="row">
      <Badge tone={save.state === "current" ? "good" : "warn"}>{save.state}</Badge>
      {save.takenAt !== undefined && <Time ms={save.takenAt} />}
    </span>
  );
}
