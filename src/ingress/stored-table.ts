/** The last routing table on disk, from which HAProxy starts while the framework is unavailable. Each line is one entry. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { shareCertificates } from "../frameworks/routing/certificate-ids.ts";
import type { ServedTable } from "../frameworks/routing/kept-routes.ts";
import type { Certificate, RoutedService, RoutingTable } from "../frameworks/routing/table.ts";
import { fromWire } from "../frameworks/routing/wire-form.ts";
import { systemClock } from "../util/async/clock.ts";
import { inTurns } from "../util/async/in-turns.ts";
import { replaceFile } from "../util/files/replace-file.ts";

interface RestoreSection {
  readonly lineage?: string;
  readonly frameworkId?: string;
  readonly isTracked?: boolean;
  readonly keptFrameworkId?: string;
}

export const TABLE_FILE = "table.jsonl";
const TURN_MS = 5;
/** A certificate is saved once. Its other hosts have lines of this kind, which releases up to 0.3.0 ignore. */
const SAME_AS = "sameAs";

export function emptyTable(): RoutingTable {
  return { services: new Map(), certificates: new Map(), challenges: new Map() };
}

/** The first two kinds include what is kept. */
function sectionsOf({ services, certificates, lineage, frameworkId, kept }: ServedTable): Record<string, ReadonlyMap<string, unknown> | undefined> {
  const restore = new Map(Object.entries({ lineage, frameworkId, isTracked: kept?.isTracked, keptFrameworkId: kept?.frameworkId }));
  return { services, certificates, restore, keptServices: kept?.services, keptCertificates: kept?.certificates };
}

export async function saveTable(directory: string, table: ServedTable): Promise<void> {
  const lines: Buffer[] = [];
  for (const [kind, entries] of Object.entries(sectionsOf(table))) {
    const firstKeys = new Map<unknown, string>();
    await inTurns<[string, unknown]>(systemClock, TURN_MS, entries ?? [], ([key, value]) => {
      const first = firstKeys.get(value);
      if (first === undefined && (kind === "certificates" || kind === "keptCertificates")) firstKeys.set(value, key);
      const line = first === undefined ? { kind, key, value } : { kind: SAME_AS, key, value: [kind, first] };
      lines.push(Buffer.from(`${JSON.stringify(line)}\n`));
    });
  }
  await replaceFile(join(directory, TABLE_FILE), Buffer.concat(lines), { mode: 0o600, isDurable: true });
}

/** Returns undefined if no table was saved. */
export async function loadTable(directory: string): Promise<ServedTable | undefined> {
  const path = join(directory, TABLE_FILE);
  const text = await readFile(path, "utf8").catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
  if (text === undefined) return undefined;
  const sections = new Map<string, Map<string, unknown>>();
  await inTurns(systemClock, TURN_MS, text.split("\n").filter(Boolean), (line) => {
    const { kind, key, value } = JSON.parse(line) as { kind: string; key: string; value: unknown };
    if (kind === SAME_AS) {
      const [sectionKind, first] = value as [string, string];
      const entries = sections.get(sectionKind)!;
      entries.set(key, entries.get(first));
      return;
    }
    const entry = kind === "services" ? fromWire(value as RoutedService) : value;
    sections.set(kind, (sections.get(kind) ?? new Map<string, unknown>()).set(key, entry));
  }).catch(() => {
    // The parser's message could quote a private key.
    throw new Error(`${path} is damaged`);
  });
  const section = <T>(kind: string): Map<string, T> => (sections.get(kind) ?? new Map()) as Map<string, T>;
  shareCertificates(section<Certificate>("certificates"));
  const { lineage, frameworkId, isTracked, keptFrameworkId } = Object.fromEntries(section("restore")) as RestoreSection;
  const kept: ServedTable["kept"] =
    isTracked === undefined
      ? undefined
      : { isTracked, frameworkId: keptFrameworkId, services: section("keptServices"), certificates: section("keptCertificates") };
  return { services: section("services"), certificates: section("certificates"), challenges: new Map(), lineage, frameworkId, kept };
}
