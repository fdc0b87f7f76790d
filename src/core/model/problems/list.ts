/** Joins the parts of the list, for a client. */
import { clusterProblems, type StatusFacts } from "./cluster.ts";
import { byImportance } from "./problem.ts";
import { type HealthReading, type ProblemList, workloadProblems } from "./workloads.ts";

/** A framework that the cluster does not have is undefined. */
export interface HealthReadings {
  readonly services?: HealthReading | undefined;
  readonly jobs?: HealthReading | undefined;
}

export function listProblems(status: StatusFacts, { services, jobs }: HealthReadings): ProblemList {
  const [ofServices, ofJobs] = [workloadProblems("service", services), workloadProblems("job", jobs)];
  const problems = [...clusterProblems(status), ...ofServices.problems, ...ofJobs.problems].sort(byImportance);
  return { problems, omitted: ofServices.omitted + ofJobs.omitted };
}
