/** Stores and reads the reports that the cluster keeps. */
import type { DrillReport } from "../../core/model/drill-report.ts";
import { decodeReport, encodeReport } from "../../core/model/stored-drill-report.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { MesarchError } from "../../util/base/errors.ts";

/** Returns a line for the user. It never rejects, because the verdict does not depend on it. */
export async function storeInCluster(operator: OperatorClient, report: DrillReport, signal: AbortSignal): Promise<string> {
  try {
    await operator.call({ $case: "storeDrillReport", value: { json: encodeReport(report) } }, { signal }).catch(explainOlderLeader);
    return "report stored in the cluster";
  } catch (error) {
    return `the cluster has not confirmed that it stored the report: ${(error as Error).message}`;
  }
}

export async function readClusterReports(operator: OperatorClient): Promise<DrillReport[]> {
  const { answer } = await operator.call({ $case: "listDrillReports", value: {} }).catch(explainOlderLeader);
  return answer?.$case === "drillReports" ? answer.value.reports.flatMap((json) => decodeReport(json) ?? []) : [];
}

/** A master rejects a call that it does not know as invalid. */
function explainOlderLeader(error: unknown): never {
  if (!(error instanceof MesarchError) || error.code !== "invalid") throw error;
  throw new MesarchError("invalid", `masters up to release 0.6.0 keep no reports (${error.message})`, { remedy: "See: mesarch master list" });
}
