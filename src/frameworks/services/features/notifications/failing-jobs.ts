/** The endpoint to which cron reports its failing jobs. */
import { type ApiRequest, MesarchError } from "../../../../sdk/index.ts";
import type { Field } from "../../../common/documents/field.ts";
import { FAILING_JOBS_PATH, type FailingJob, MAX_FAILING_JOBS } from "../../../common/failing-jobs.ts";
import { json, type Routes } from "../../../common/routes.ts";
import { CLIENT_HEADER } from "../../../common/service-access.ts";
import type { JobReports } from "./alerts/start.ts";
import { type ApiContext, isCron } from "../../api/access.ts";
import { bodyOf } from "../../api/requests.ts";

export interface FailingJobsContext extends ApiContext {
  readonly jobReports?: JobReports;
}

export const failingJobRoutes: Routes<FailingJobsContext> = {
  [`GET ${FAILING_JOBS_PATH}`]: async (context, request) => {
    await requireCron(context, request);
    return json(context.jobReports?.request() ?? { isWanted: false, watched: [] });
  },
  [`POST ${FAILING_JOBS_PATH}`]: async (context, request) => {
    await requireCron(context, request);
    const jobs = (await bodyOf(request)).object((fields) => fields.get("jobs")?.list(MAX_FAILING_JOBS).map(readJob) ?? []);
    context.jobReports?.receive(jobs);
    return { status: 204 };
  },
};

async function requireCron(context: FailingJobsContext, { headers, user }: ApiRequest): Promise<void> {
  if (headers[CLIENT_HEADER] !== undefined && (await isCron(context, user))) return;
  throw new MesarchError("refused", "only the cron framework may report failing jobs", {
    remedy: "Run cron as the principal that --trusted-frameworks binds to it.",
  });
}

function readJob(field: Field): FailingJob {
  return field.object((fields) => ({
    name: fields.require("name").string(255),
    owner: fields.get("owner")?.string(1_024) ?? "",
    reason: fields.get("reason")?.string(2_048) ?? "",
    host: fields.get("host")?.string(1_024),
  }));
}
