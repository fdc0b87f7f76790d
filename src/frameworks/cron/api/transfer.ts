/** The endpoint with which `mesarch service transfer` gives a project's jobs to another owner. */
import type { Owner } from "../../../sdk/index.ts";
import { json, type Routes } from "../../common/routes.ts";
import { authorizeTransfer, newOwnerIn } from "../../common/transfers.ts";
import { launchRequestOf } from "../jobs/task-info.ts";
import { type ApiContext, requireUnchanged, visibleJob } from "./access.ts";

export const transferRoutes: Routes<ApiContext> = {
  "POST /mesarch/v1/transfer-jobs": async (context, request) => {
    const { user, query } = request;
    const to = await newOwnerIn(request);
    const jobs = await Array.fromAsync(new Set(query.getAll("job")), (name) => visibleJob(context, user, name));
    const owners = new Map<string, Owner>();
    for (const { name, spec, owner } of jobs)
      owners.set(name, await authorizeTransfer(user, `the job ${name}`, { ...launchRequestOf(spec), owner, transfer: { to, reservedFor: [] } }));
    for (const job of jobs) requireUnchanged(context, job.name, job);
    await context.cron.transfer(owners, to, query.get("dryRun") === "true");
    return json(Object.fromEntries(owners));
  },
};
