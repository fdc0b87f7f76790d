/** The last routing table on disk, from which HAProxy starts while the framework is unavailable. Each line is one entry. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { RoutingTable } from "../frameworks/routing/table.ts";
import { systemClock } from "../util/async/clock.ts";
import { inTurns } from "../util/async/in-turns.ts";
import { replaceFile } from "../util/files/replace-file.ts";

export const TABLE_FILE = "table.jsonl";
const KINDS = ["services", "certificates"] as const;
const TURN_MS = 5;

export function emptyTable(): RoutingTable {
  return { services: new Map(), certificates: new Map(), challenges: new Map() };
}

export async function saveTable(directory: string, table: RoutingTable): Promise<void> {
  const lines: Buffer[] = [];
  for (const kind of KINDS) {
    await inTurns<[string, unknown]>(systemClock, TURN_MS, table[kind], ([key, value]) => {
      lines.push(Buffer.from(`${JSON.stringify({ kind, key, value })}\n`));
    });
  }
  await replaceFile(join(directory, TABLE_FILE), Buffer.concat(lines), { mode: 0o600, isDurable: true });
}

/** Returns undefined if no table was saved. */
export async function loadTable(directory: string): Promise<RoutingTable | undefined> {
  const path = join(directory, TABLE_FILE);
  const text = await readFile(path, "utf8").catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
  if (text === undefined) return undefined;
  const table = emptyTable();
  await inTurns(systemClock, TURN_MS, text.split("\n").filter(Boolean), (line) => {
    const { kind, key, value } = JSON.parse(line) as { kind: (typeof KINDS)[number]; key: string; value: unknown };
    if (KINDS.includes(kind)) (table[kind] as Map<string, unknown>).set(key, value);
  }).catch(() => {
    // The parser's message could quote a private key.
    throw new Error(`${path} is damaged`);
  });
  return table;
}
