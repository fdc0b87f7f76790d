/**
 * The reports of drills in the registry:
 *
 *   k/drills/<report id>    value: the report in JSON; version: its position in the order of arrival
 *
 * They are entries of a store that has no row and no framework. Older masters preserve such entries, whereas a new table would need a new
 * format, and so prevent a rollback. The ids of other stores are hexadecimal, so no framework can reach this one.
 */
import type { DrillReport } from "../model/drill-report.ts";
import { decodeReport, storedReportLimits } from "../model/stored-drill-report.ts";
import type { Change } from "./change.ts";
import type { Tables } from "./tables.ts";
import { entryId } from "./tables/stores.ts";

const STORE_ID = "drills";

export interface StoredReport {
  readonly id: string;
  readonly version: number;
  readonly json: string;
}

/** Returns the newest first. */
export function storedReports({ storeEntries }: Tables): StoredReport[] {
  const reports = storeEntries.keysOf(STORE_ID, "", "", storedReportLimits.count).map((id): StoredReport => {
    const { version, value } = storeEntries.get(entryId(STORE_ID, id))!;
    return { id, version, json: new TextDecoder().decode(value) };
  });
  return reports.sort((a, b) => b.version - a.version);
}

/** Returns the report that arrived last, without decoding the others. */
export function latestReport({ storeEntries }: Tables): DrillReport | undefined {
  const entries = storeEntries.keysOf(STORE_ID, "", "", storedReportLimits.count).map((id) => storeEntries.get(entryId(STORE_ID, id))!);
  const [latest] = entries.sort((a, b) => b.version - a.version);
  return latest && decodeReport(new TextDecoder().decode(latest.value));
}

export function putReport({ id, version, json }: StoredReport): Change {
  const record = { value: new TextEncoder().encode(json), version, secret: false, needsEncryption: false };
  return { table: "storeEntries", id: entryId(STORE_ID, id), record };
}

export function deleteReport({ id }: StoredReport): Change {
  return { table: "storeEntries", id: entryId(STORE_ID, id), record: undefined };
}
