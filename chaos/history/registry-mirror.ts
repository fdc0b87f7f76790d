/** Reads the registry's revisions for the history. A state row means nothing without its task, so the mirror keeps the tasks, as a standby does. */
import type { Row, RowWrite } from "../../src/core/interfaces/registry.ts";
import type { Change } from "../../src/core/registry/change.ts";
import { announcedOps } from "../../src/core/registry/fold.ts";
import { Tables } from "../../src/core/registry/tables.ts";
import { RegistryLoader } from "../../src/master/registry-loader.ts";
import { decodeRevision } from "../../src/master/registry-reader.ts";
import { sameContent } from "../../src/util/base/same-content.ts";
import type { HeadRecord, TaskRecord } from "../../src/wire/gen/mesarch/v1/registry.ts";
import type { EventOf } from "./event.ts";
import { rowChange } from "./rows.ts";

export interface MirroredRevision {
  readonly head: HeadRecord | undefined;
  /** Present if the revision has a head. */
  readonly commit: EventOf<"commit">["value"] | undefined;
  readonly foreignKeys: readonly string[];
}

export class RegistryMirror {
  #tables = new Tables();
  readonly #undo: { readonly revision: number; readonly changes: readonly Change[] }[] = [];

  /** The tasks that are not in the history yet, ordered by launch id. */
  get tasks(): TaskRecord[] {
    return [...this.#tables.tasks.values()].sort((a, b) => (a.launchId < b.launchId ? -1 : 1));
  }

  apply(revision: number, writes: readonly RowWrite[]): MirroredRevision {
    const { head, changes, countedOps, foreign } = decodeRevision(writes, this.#tables);
    const foreignKeys = foreign.map(({ key }) => key);
    if (head === undefined) return { head, commit: undefined, foreignKeys };
    const mirrored = changes.filter(({ table }) => table === "tasks" || table === "history");
    this.#undo.push({ revision, changes: mirrored.map((change) => this.#tables.apply(change)).reverse() });
    return { head, commit: { master: head.master, n: head.n, ops: announcedOps(head), countedOps, rows: changes.map(rowChange) }, foreignKeys };
  }

  /** Undoes the revisions after this one. */
  rewind(revision: number): void {
    while ((this.#undo.at(-1)?.revision ?? 0) > revision) for (const change of this.#undo.pop()!.changes) this.#tables.apply(change);
  }

  /** Starts again from these rows, which are in key order. */
  reset(rows: readonly Row[]): void {
    this.#tables = load(rows, () => {});
    this.#undo.length = 0;
  }

  /** Returns how a master that loads these rows would differ from one that has followed the revisions (4.6). */
  differences(rows: readonly Row[]): string[] {
    const found: string[] = [];
    const loaded = load(rows, (key) => found.push(`row ${key} is orphaned or invalid`));
    for (const table of ["tasks", "history"] as const) {
      for (const id of new Set([...loaded[table].keys(), ...this.#tables[table].keys()])) {
        if (!sameContent(loaded[table].get(id), this.#tables[table].get(id))) found.push(`${id} in ${table} differs after a load`);
      }
    }
    return found;
  }
}

function load(rows: readonly Row[], onForeign: (key: string) => void): Tables {
  const tables = new Tables();
  const loader = new RegistryLoader(tables, ({ key }) => onForeign(key));
  for (const row of rows) if (row.key.startsWith("t/") || row.key.startsWith("h/")) loader.add(row);
  loader.finish();
  return tables;
}
