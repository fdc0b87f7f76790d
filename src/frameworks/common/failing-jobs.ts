/** Cron sends this report of its failing jobs to the services framework, for notifications. */
import { hash } from "node:crypto";

/** Cron gets a `JobReportRequest` here, and posts `{ jobs: FailingJob[] }` if the digest differs. */
export const FAILING_JOBS_PATH = "/mesarch/v1/failing-jobs";
export const MAX_FAILING_JOBS = 1_000;
export const MAX_REASON_LENGTH = 300;

export interface JobReportRequest {
  /** False while the cluster has no channel. */
  readonly isWanted: boolean;
  /** The digest of the report that the services framework has. */
  readonly digest?: string | undefined;
  /** The jobs with an incident. No limit may omit them, because a job that is not in the report has recovered. */
  readonly watched: readonly string[];
}

export interface FailingJob {
  readonly name: string;
  readonly owner: string;
  readonly reason: string;
  /** The host of the run that has failed. */
  readonly host?: string | undefined;
}

/** It leaves out the reason and the host, which change with each run. Every report is written to the audit log. */
export function digestOf(jobs: readonly FailingJob[]): string {
  return hash("sha256", JSON.stringify(jobs.map(({ name, owner }) => [name, owner])));
}
