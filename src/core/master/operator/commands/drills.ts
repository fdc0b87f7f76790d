/** The command that stores the report of a drill. It can be repeated, but a stored report never changes. */
import { surplusReports } from "../../../model/drill-retention.ts";
import { utf8Length } from "../../../model/ids.ts";
import { decodeReport, storedReportLimits } from "../../../model/stored-drill-report.ts";
import { deleteReport, putReport, storedReports } from "../../../registry/drill-reports.ts";
import { type CommandEntry, done, refuse } from "../command.ts";

export const storeDrillReport: CommandEntry<"storeDrillReport"> = {
  fromGrpc: ({ json }) => ({ json }),
  permissions: () => [["storeDrillReport"]],
  run({ tables }, tx, { json }) {
    const { count, bytes } = storedReportLimits;
    if (json.length > bytes || utf8Length(json) > bytes) return refuse("invalid", `a report may take at most ${bytes} bytes`);
    const report = decodeReport(json);
    if (report === undefined) return refuse("invalid", "this is not the report of a drill");
    const { id } = report;
    const reports = storedReports(tables);
    const existing = reports.find((each) => each.id === id);
    if (existing !== undefined) return existing.json === json ? done("stored") : refuse("conflict", `another report has the id ${id}`);
    const added = { id, json, version: (reports[0]?.version ?? 0) + 1 };
    const all = [...reports.toReversed(), added].map((stored) => ({ kind: "", ...decodeReport(stored.json), stored }));
    tx.put(putReport(added), ...surplusReports(all, count).map(({ stored }) => deleteReport(stored)));
    return done("stored");
  },
};
