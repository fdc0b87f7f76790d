/**
 * `mesarch service transfer`: gives a project to another owner. Secrets and images go first, then the jobs, and the services last. So
 * nothing lacks what it needs in between, and the services still show the earlier owner to a command that is repeated after a failure.
 */
import type { Command } from "commander";
import { secretsOf } from "../../frameworks/cron/jobs/job.ts";
import type { JobView } from "../../frameworks/cron/machine/views.ts";
import type { JobNeeds, TransferReport } from "../../frameworks/services/assembly/transfer.ts";
import { isWithin, resolveId } from "../../frameworks/services/definitions/ids.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { frameworkApi } from "../framework-api.ts";
import type { Io } from "../io.ts";
import { listWorkloads } from "../security/workloads.ts";
import { call, pathOf } from "./requests.ts";

interface Flags {
  readonly to: string;
  readonly job?: readonly string[];
  readonly dryRun?: boolean;
}

export function defineTransfer(parent: Command, io: Io): void {
  const command = parent
    .command("transfer <project>")
    .description("give a project or a service to another owner, with its secrets, volumes, routes and jobs; its instances are replaced");
  clientCommand(command)
    .requiredOption("--to <principal>", "the new owner")
    .option("--job <names...>", "also transfer these jobs; those whose serviceGroup is in the project are always included")
    .option("--dry-run", "only check the transfer, and list what it would include")
    .action((project: string, flags: Flags) => withClient(command, io, (client) => transferProject(client, project, flags)));
}

async function transferProject(client: Client, project: string, { to, job: named = [], dryRun = false }: Flags): Promise<void> {
  const path = `${pathOf("transfer-project", project)}?to=${encodeURIComponent(to)}`;
  const id = resolveId(project);
  const jobs = await jobsOf(client, id, to, named);
  const body = JSON.stringify(needsOf(jobs));
  const moveServices = async (mode: string): Promise<TransferReport> =>
    (await call(client, { method: "POST", path: path + mode, body })) as TransferReport;
  const query = new URLSearchParams([["to", to], ...jobs.map(({ name }): [string, string] => ["job", name])]);
  const moveJobs = async (mode: string): Promise<void> => {
    if (jobs.length > 0) await frameworkApi(client, "cron").call({ method: "POST", path: `/mesarch/v1/transfer-jobs?${query}${mode}` });
  };
  const { services, secrets } = await moveServices("&dryRun=true");
  await moveJobs("&dryRun=true");
  const lines = [
    ...Object.entries(services).map(([name, { defaultUser }]) => `service ${name}${defaultUser === undefined ? "" : `, as the user ${defaultUser}`}`),
    ...jobs.map(({ name }) => `job ${name}`),
    ...secrets.map((name) => `secret ${name}, which the earlier owner keeps too`),
  ];
  for (const line of lines) client.note(printable(line));
  if (dryRun) return client.done("transfer", id, "dry run: nothing was transferred");
  await moveServices("&prepare=true");
  await moveJobs("");
  await moveServices("");
  const next = Object.keys(services).length === 0 ? "" : "; its instances are being replaced, which mesarch service list shows";
  await client.done("transfer", id, printable(`${id} belongs to '${to}'${next}`));
}

/** Any tenant's job may name the project as its `serviceGroup`, so only those of the project's owners count. */
async function jobsOf(client: Client, id: string, to: string, named: readonly string[]): Promise<JobView[]> {
  const { services, jobs, errors } = await listWorkloads(client);
  if (errors.length > 0) throw new MesarchError("unavailable", errors.join("; "), { remedy: "Nothing was transferred. Repeat the command." });
  const unknown = named.find((name) => !jobs.some((job) => job.name === name));
  if (unknown !== undefined) throw new MesarchError("not_found", `job '${printable(unknown)}' not found`, { remedy: "See mesarch cron list." });
  const owners = new Set([to, ...services.filter((each) => isWithin(each.id, id)).map(({ owner }) => owner.principal)]);
  const isInProject = ({ owner, spec }: JobView): boolean => owners.has(owner.principal) && isWithin(resolveId(spec.serviceGroup ?? "/"), id);
  return jobs.filter((job) => named.includes(job.name) || isInProject(job));
}

function needsOf(jobs: readonly JobView[]): JobNeeds {
  return {
    secrets: jobs.flatMap(({ spec, owner: { principal: owner } }) => secretsOf(spec).map((name) => ({ owner, name }))),
    images: jobs.flatMap(({ spec, owner }) => (spec.container?.image === undefined ? [] : { owner: owner.principal, name: spec.container.image })),
  };
}
