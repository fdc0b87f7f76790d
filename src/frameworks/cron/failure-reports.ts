/** Reports the failing jobs to the services framework, which sends the notifications. */
import { type ApiClient, type Clock, MesarchError, systemClock, type Term } from "../../sdk/index.ts";
import { repeat } from "../../util/async/abort.ts";
import { reserveFor } from "../../util/base/reserve.ts";
import { digestOf, FAILING_JOBS_PATH, type FailingJob, type JobReportRequest, MAX_FAILING_JOBS, MAX_REASON_LENGTH } from "../common/failing-jobs.ts";
import { pacer } from "../common/machine-runner.ts";
import { CLIENT_HEADER } from "../common/service-access.ts";
import type { Cron } from "./cron.ts";

type Jobs = Pick<Cron, "names" | "view">;

const REPORT_MS = 10_000;
/** A refusal is written to the audit log. */
const AFTER_REFUSAL_MS = 300_000;
const MAX_PER_OWNER = 100;

/** Runs until the term ends. While the cluster has no channel, it looks at no job. */
export async function reportFailures(
  services: Pick<ApiClient, "call">,
  jobs: Jobs,
  { signal, session }: Term,
  clock: Clock = systemClock,
): Promise<void> {
  const request = { path: FAILING_JOBS_PATH, headers: { [CLIENT_HEADER]: "cron" }, signal };
  const report = async (): Promise<void> => {
    const { isWanted, digest, watched } = (await services.call(request)).body as JobReportRequest;
    if (!isWanted) return;
    const failing = await failingJobs(jobs, new Set(watched), clock);
    // A standby may have taken over from an instance that is cut off.
    if (digestOf(failing) !== digest && session.leader !== undefined) await services.call({ ...request, method: "POST", body: { jobs: failing } });
  };
  await repeat(signal, clock, async () => {
    // The framework may be down, absent or of an earlier release.
    const error = await report().catch((cause: unknown) => cause);
    return error instanceof MesarchError && error.code === "refused" ? AFTER_REFUSAL_MS : REPORT_MS;
  });
}

export async function failingJobs(jobs: Jobs, watched: ReadonlySet<string>, clock: Clock): Promise<FailingJob[]> {
  const result: FailingJob[] = [];
  const countByOwner = new Map<string, number>();
  const pace = pacer(clock);
  for (const name of new Set([...watched, ...jobs.names()])) {
    await pace();
    const view = jobs.view(name);
    if (view === undefined || result.length === MAX_FAILING_JOBS) continue;
    const { health, owner, last, errorsSinceLastSuccess } = view;
    const count = countByOwner.get(owner.principal) ?? 0;
    const isFailing = health.state === "failing" || health.state === "down";
    // The health of a job whose next run waits does not show that its last one has failed.
    const isReported = watched.has(name)
      ? isFailing || (health.state === "waiting" && errorsSinceLastSuccess > 0)
      : isFailing && count < MAX_PER_OWNER && result.length < MAX_FAILING_JOBS - reserveFor(count, MAX_FAILING_JOBS);
    if (!isReported) continue;
    countByOwner.set(owner.principal, count + 1);
    result.push({ name, owner: owner.principal, reason: health.reason.slice(0, MAX_REASON_LENGTH).toWellFormed(), host: last?.host?.slice(0, 255) });
  }
  return result.sort((a, b) => (a.name < b.name ? -1 : 1));
}
