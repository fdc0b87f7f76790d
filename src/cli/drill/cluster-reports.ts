/** Stores and reads the reports that the cluster keeps. */
import type { DrillReport } from "../../core/model/drill-report.ts";
import { decodeReport, encodeReport } from "../../core/model/stored-drill-report.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";

/** Returns a line for the user. It never rejects, because the verdict does not depend on it. */
export async function storeInCluster(operator: OperatorClient, report: DrillReport, signal: AbortSignal): Promise<string> {
  try {
    await operator.call({ $case: "storeDrillReport", value: { json: encodeReport(report) } }, { signal });
    return "report stored in the cluster";
  } catch (error) {
    return `the cluster has not confirmed that it stored the report: ${(error as Error).message}`;
  }
}

export async function readClusterReports(operator: OperatorClient): Promise<DrillReport[]> {
  const { answer } = await operator.call({ $case: "listDrillReports", value: {} });
  return answer?.$case === "drillReports" ? answer.value.reports.flatMap((json) => decodeReport(json) ?? []) : [];
}
