/** Output for people (aligned columns without borders) and for programs (JSON and YAML with stable names). */
import { escapeUnprintable, printable, printableLines } from "../../util/base/printable.ts";

export const API_VERSION = "mesarch/v1";

export type Form = "table" | "wide" | "json" | "yaml";

export interface Column<T> {
  readonly header: string;
  readonly value: (row: T) => string | number | undefined;
  /** Only with `-o wide`. */
  readonly wide?: boolean;
  readonly align?: "right";
}

/** A kind of thing that is listed: its name in machine formats, and its columns in tables. */
export interface Kind<T> {
  readonly name: string;
  readonly columns: readonly Column<T>[];
}

/** A list in the wanted form, ending with a line break. Machine formats: `{apiVersion, kind: "<Name>List", items}`. */
export async function renderList<T extends object>(kind: Kind<T>, rows: readonly T[], form: Form): Promise<string> {
  if (form === "table" || form === "wide") return table(kind.columns, rows, form === "wide");
  return renderDocument({ kind: `${kind.name}List`, items: rows }, form);
}

/** One thing as a document; tables have no form for it and show YAML. */
export async function renderDocument(value: object, form: Form): Promise<string> {
  const document = { apiVersion: API_VERSION, ...value };
  if (form === "json") return `${escapeUnprintable(JSON.stringify(document, jsonValue, 2))}\n`;
  const { Document, Scalar, visit } = await import("yaml");
  // Many readers are of YAML 1.1, where yes, 1_000 and 2026-01-01 are no texts: there they need quotes.
  const yaml = new Document(JSON.parse(JSON.stringify(document, jsonValue)), { compat: "yaml-1.1" });
  // Only within quotation marks has it escapes; and "=" alone is an operator of 1.1.
  const quote = (_: unknown, node: InstanceType<typeof Scalar>): void => {
    if (typeof node.value === "string" && (printableLines(node.value) !== node.value || node.value === "=")) node.type = Scalar.QUOTE_DOUBLE;
  };
  visit(yaml, { Scalar: quote });
  return escapeUnprintable(yaml.toString());
}

/** A record as one line of JSON, without a line break. */
export function jsonLine(value: object): string {
  return escapeUnprintable(JSON.stringify(value, jsonValue));
}

/** Missing values show as "-". Columns are two spaces apart; the last one is not padded. */
export function table<T>(columns: readonly Column<T>[], rows: readonly T[], wide = false): string {
  const shown = columns.filter((column) => wide || column.wide !== true);
  const cells = [shown.map(({ header }) => header), ...rows.map((row) => shown.map(({ value }) => cell(value(row))))];
  const widths = shown.map((_, i) => cells.reduce((width, line) => Math.max(width, line[i]!.length), 0));
  return cells
    .map((line) => line.map((text, i) => (shown[i]!.align === "right" ? text.padStart(widths[i]!) : text.padEnd(widths[i]!))).join("  "))
    .map((line) => `${line.trimEnd()}\n`)
    .join("");
}

function cell(value: string | number | undefined): string {
  return value === undefined || value === "" ? "-" : printable(String(value));
}

function jsonValue(key: string, value: unknown): unknown {
  if (key === "_unknownFields") return undefined; // kept for rewriting records, not for reading
  if (typeof value === "bigint") return Number(value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  return value;
}

/** "850ms", "12s", "5m20s", "3h10m", "6d4h": short, two parts at most. */
export function age(ms: number): string {
  if (ms < 1_000) return `${Math.max(0, Math.round(ms))}ms`;
  const units = [["d", 86_400], ["h", 3_600], ["m", 60], ["s", 1]] as const;
  let seconds = Math.floor(ms / 1_000);
  const parts: string[] = [];
  for (const [name, size] of units) {
    const count = Math.floor(seconds / size);
    seconds -= count * size;
    if (count > 0) parts.push(`${count}${name}`);
    if (parts.length === 2 || (parts.length === 1 && count === 0)) break;
  }
  return parts.join("");
}

/** "1 task", "2 tasks". */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** "24ms", "1.20s": a measured time. */
export function measured(ms: number | undefined): string | undefined {
  if (ms === undefined || ms < 0) return undefined;
  return ms < 1_000 ? `${Math.round(ms)}ms` : `${(ms / 1_000).toFixed(2)}s`;
}

/** "102KiB", "79.7MiB", "1.5GiB": a measured size. */
export function measuredSize(bytes: number): string {
  const [unit, name] = bytes >= 2 ** 30 ? [2 ** 30, "GiB"] : bytes >= 2 ** 20 ? [2 ** 20, "MiB"] : [2 ** 10, "KiB"];
  const size = bytes / unit;
  return `${size < 100 ? Math.round(size * 10) / 10 : Math.round(size)}${name}`;
}
