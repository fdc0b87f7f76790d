/** Pages of the registry as text, for people and for comparing masters. */
import type { DumpRegistry, RegistryPage } from "../../wire/gen/mesarch/v1/operator.ts";
import { keyPrefixes, type TableName } from "../registry/change.ts";
import type { Tables } from "../registry/tables.ts";
import type { Rows } from "../registry/tables/rows.ts";
import type { SortedRows } from "../registry/tables/sorted-rows.ts";
import { MAX_DECODED_BYTES, type TaskTable } from "../registry/tables/tasks.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { dumpedEntry } from "./stores.ts";
import { redactField } from "../model/redaction/tasks.ts";

const DEFAULT_ROWS = 1_000;
const MOST_ROWS = 1_000;
/** Text of one page; the door cuts it further to what a message takes. */
const PAGE_CHARACTERS = 1024 * 1024;

type Dumped = Exclude<TableName, "meta">;

/** In the order of their keys. */
const dumped = (Object.keys(keyPrefixes) as TableName[]).filter((table): table is Dumped => table !== "meta").sort((a, b) => (keyPrefixes[a] < keyPrefixes[b] ? -1 : 1));

/** By its name, or by what its keys begin with. */
const isNamed = (table: Dumped, name: string): boolean => table === name || keyPrefixes[table] === name;

/** Why a request for a page is not acceptable, if so. */
export function dumpError({ kinds }: DumpRegistry): string | undefined {
  const stray = kinds.find((name) => !dumped.some((table) => isNamed(table, name)));
  if (stray === undefined) return undefined;
  return `unknown table '${stray}'; use ${dumped.map((table) => `${table} (${keyPrefixes[table]})`).join(", ")}`;
}

/** Rows in the order of their keys, after the key given. Fixed revision only within one page. */
export function dumpPage(tables: Tables, request: DumpRegistry, withSecrets: boolean): RegistryPage {
  const limit = Math.min(request.limit === 0 ? DEFAULT_ROWS : request.limit, MOST_ROWS);
  const rows: RegistryPage["rows"] = [];
  let characters = 0;
  const decodedLimit = tables.tasks.decodedBytes + MAX_DECODED_BYTES;
  for (const table of dumped) {
    const prefix = keyPrefixes[table];
    if (request.kinds.length > 0 && !request.kinds.some((name) => isNamed(table, name))) continue;
    if (`${prefix}/\uffff` <= request.after) continue;
    const after = request.after.startsWith(`${prefix}/`) ? request.after.slice(prefix.length + 1) : "";
    // One more than may be listed, to know whether there are any.
    for (const id of firstAfter(tables[table], after, limit - rows.length + 1)) {
      const record = dumpedRecord(tables, table, id);
      const json = rows.length < limit ? jsonOf(record, withSecrets) : "";
      characters += json.length;
      const isFull = characters > PAGE_CHARACTERS || tables.tasks.decodedBytes > decodedLimit;
      if (rows.length === limit || (isFull && rows.length > 0)) return { rows, next: rows.at(-1)!.key };
      rows.push({ key: `${prefix}/${id}`, json });
    }
  }
  return { rows, next: "" };
}

function dumpedRecord(tables: Tables, table: Dumped, id: string): unknown {
  if (table === "agents") return withoutNonces(tables.agents.get(id)!);
  return table === "storeEntries" ? dumpedEntry(tables.storeEntries.get(id)!) : tables[table].get(id);
}

/** With these anybody could speak as that agent (8.13). */
function withoutNonces(record: AgentRecord): AgentRecord {
  return { ...record, registrationNonce: "", incarnation: record.incarnation && { ...record.incarnation, nonce: "" } };
}

/** The first `count` of the keys after this one, in their order. */
function firstAfter(rows: Rows<unknown> | SortedRows<unknown> | TaskTable, after: string, count: number): string[] {
  if ("idsAfter" in rows) return rows.idsAfter(after, count);
  return [...rows.keys()].filter((key) => key > after).sort().slice(0, count);
}

/** JSON text of a record: bytes as hex digits, 64-bit integers as numbers, fields of a newer version by their numbers. */
export function jsonOf(record: unknown, withSecrets = true): string {
  return JSON.stringify(record, function (this: Record<string, unknown>, key, given: unknown) {
    const value = withSecrets ? given : redactField(key, given);
    // Not `value`: a Buffer has turned itself into something else by then.
    const raw = this[key];
    if (raw instanceof Uint8Array) return Array.from(raw, (byte) => byte.toString(16).padStart(2, "0")).join("");
    if (key === "_unknownFields") return byNumber(value ?? {});
    return typeof value === "bigint" ? Number(value) : value;
  });
}

/** What the decoder keeps of unknown fields, with their numbers in place of its tags; undefined, so left out, if nothing. */
function byNumber(unknown: object): Record<string, unknown> | undefined {
  const fields = Object.entries(unknown).map(([tag, values]) => [String(Number(tag) >>> 3), values] as const);
  return fields.length === 0 ? undefined : Object.fromEntries(fields);
}
