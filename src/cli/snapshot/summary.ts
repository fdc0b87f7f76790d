/** Describes the contents of a snapshot. */
import { keyPrefixes } from "../../core/registry/change.ts";
import { launchOfStateKey, stateKey } from "../../core/registry/state-rows.ts";
import { decodeRow } from "../../master/registry-codec.ts";
import { type Form, measuredSize, renderDocument, table } from "../output/render.ts";
import type { Snapshot } from "./snapshot-file.ts";

const ONLY_OWN_KEYS = "only this cluster's keys; etcd's own tools cannot restore this file";

interface TableSummary {
  readonly name: string;
  rows: number;
  bytes: number;
}

export function lastWrite({ head }: Snapshot): string | undefined {
  return head.wallMs === undefined ? undefined : new Date(head.wallMs).toISOString();
}

export async function renderSnapshot(file: string, snapshot: Snapshot, form: Form): Promise<string> {
  const { scope, bytes, sha256, revision, meta } = snapshot;
  const { clusterId, generation, format } = meta;
  const tables = tablesOf(snapshot);
  const facts = {
    file,
    scope,
    bytes,
    sha256,
    revision,
    clusterId,
    generation,
    format,
    lastWrite: lastWrite(snapshot),
    hasAuthority: meta.authorities !== undefined,
  };
  if (form === "json" || form === "yaml") return renderDocument({ kind: "Snapshot", ...facts, tables }, form);
  const lines = [
    `File:        ${file} (${measuredSize(bytes)}, checksum verified)`,
    ...(scope === "cluster" ? [`Contents:    ${ONLY_OWN_KEYS}`] : []),
    `Cluster:     ${clusterId} (generation ${generation}, format ${format})`,
    `Last write:  ${facts.lastWrite ?? "unknown"} (etcd revision ${revision})`,
  ];
  const rows = table<TableSummary>(
    [
      { header: "TABLE", value: ({ name }) => name },
      { header: "ROWS", value: (row) => row.rows, align: "right" },
      { header: "SIZE", value: (row) => measuredSize(row.bytes), align: "right" },
    ],
    tables,
  );
  return `${lines.join("\n")}\n\n${rows}`;
}

/** A task and its state row count as one row, which belongs to the history if the task has finished. */
function tablesOf({ rows }: Snapshot): TableSummary[] {
  const tables = new Map<string, TableSummary>(Object.entries(keyPrefixes).map(([name, prefix]) => [prefix, { name, rows: 0, bytes: 0 }]));
  for (const [key, value] of rows) {
    if (launchOfStateKey(key) !== undefined) continue;
    const [prefix = "", id = ""] = key.split("/", 2);
    const state = prefix === keyPrefixes.tasks ? rows.get(stateKey(id)) : undefined;
    const decoded = state && decodeRow({ key: stateKey(id), value: state });
    const isFinished = decoded?.kind === "taskState" && decoded.state?.history !== undefined;
    const summary = tables.get(isFinished ? keyPrefixes.history : prefix);
    if (summary === undefined) continue;
    summary.rows += 1;
    summary.bytes += value.length + (state?.length ?? 0);
  }
  return [...tables.values()].filter((summary) => summary.rows > 0);
}
