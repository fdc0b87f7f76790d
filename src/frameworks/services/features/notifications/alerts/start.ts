/** Starts the notifications of one term. */
import { digestOf, type FailingJob, type JobReportRequest } from "../../../../common/failing-jobs.ts";
import { Alerts, type AlertsDeps, type AlertsTerm } from "./alerts.ts";
import { type CheckDeps, ClusterCheck } from "./cluster-check.ts";

export interface JobReports {
  request(): JobReportRequest;
  receive(jobs: readonly FailingJob[]): void;
}

export function startAlerts(term: AlertsTerm, deps: CheckDeps & Omit<AlertsDeps, "check">): JobReports {
  const cluster = new ClusterCheck(deps);
  const alerts = new Alerts(term, { ...deps, check: (incidents) => cluster.check(incidents) });
  void alerts.run();
  return {
    request() {
      const isWanted = deps.channels.names().length > 0;
      // Cron stops reporting, so the report would be out of date when a channel is added.
      if (!isWanted) cluster.jobs = undefined;
      const watched = [...alerts.incidents.values()].filter(({ kind, share }) => kind === "job" && share !== "summary");
      return { isWanted, digest: cluster.jobs && digestOf(cluster.jobs), watched: watched.map(({ subject }) => subject) };
    },
    receive: (jobs) => void (cluster.jobs = jobs),
  };
}
