/** Presents a registry as if it had no state rows (4.6), so that a test can read or compare a task as one row. */
import type { Row } from "../../src/core/interfaces/registry.ts";
import type { Change } from "../../src/core/registry/change.ts";
import { Tables } from "../../src/core/registry/tables.ts";
import { encodeChange } from "../../src/master/registry-codec.ts";
import { RegistryLoader } from "../../src/master/registry-loader.ts";

export function wholeRows(rows: readonly Row[]): Row[] {
  const isTask = ({ key }: Row): boolean => key.startsWith("t/") || key.startsWith("h/");
  const tables = new Tables();
  const loader = new RegistryLoader(tables, ({ key, reason }) => {
    throw new Error(`${key}: ${reason}`);
  });
  for (const row of rows.filter(isTask)) loader.add(row);
  loader.finish();
  const changes = [
    ...tables.history.entries().map(([id, record]): Change => ({ table: "history", id, record: { ...record, slot: undefined } })),
    ...tables.tasks.values().map((record): Change => ({ table: "tasks", id: record.launchId, record })),
  ];
  return [...rows.filter((row) => !isTask(row)), ...changes.map((change) => encodeChange(change) as Row)];
}
