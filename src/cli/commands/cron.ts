/** `mesarch cron`: runs the cron framework, and manages jobs through it. */
import { randomUUID } from "node:crypto";
import type { Command } from "commander";
import { definitionsForOutput } from "../../core/model/redaction/output.ts";
import { type SecretsFlags, showSecretsOption, unlessShown } from "../output/show-secrets.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { ApplyReport } from "../../frameworks/cron/api/access.ts";
import type { JobDetails } from "../../frameworks/cron/api/native.ts";
import type { JobDefinition } from "../../frameworks/cron/jobs/read-job.ts";
import type { JobView } from "../../frameworks/cron/machine/views.ts";
import type { ApiCall } from "../../sdk/delegation/api-client.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { connectionOptions } from "../config/client-options.ts";
import { cronOptions, jobOptions } from "../config/cron-options.ts";
import { integer } from "../config/declare.ts";
import { checkFramework } from "../config/framework-options.ts";
import { UsageError } from "../config/usage-error.ts";
import type { JobFlags } from "../cron/job-files.ts";
import { causeLines, launchFailureLines, waitText } from "../cron/causes.ts";
import { jobs, rowsOf, type RunRow, runs, timeText } from "../cron/views.ts";
import { waitWhileClone } from "../daemons/clone-guard.ts";
import { refuseUnwritable } from "../daemons/written-paths.ts";
import { exitIfDifferent, withApplyOptions } from "../apply-options.ts";
import { Exit } from "../exit-codes.ts";
import { frameworkApi } from "../framework-api.ts";
import { readInput } from "../input-file.ts";
import { daemonSignals, type Io, stopSignal } from "../io.ts";
import { addOptions, compileOptions, repeatable, showConfig } from "../options.ts";
import { type LogFlags, printChosenLog, selectionOf, selectionOptions, withStreamOptions, withTimestampsOption } from "../task/print-logs.ts";
import { noteReasons } from "../workload-health.ts";
import { withListenAddress } from "../daemons/listen-address.ts";
import { withExposure } from "../security/daemon-exposure.ts";

const JOBS = "/mesarch/v1/jobs";
const MAX_FILE_BYTES = 1024 * 1024;
const POLL_MS = 250;
const sources = { file: true };

const logOptions = {
  run: integer({ doc: "Number of the run, from mesarch cron history; default: the latest one with a task", min: 1 }),
  attempt: integer({ doc: "Number of the attempt; default: the latest one", min: 1 }),
  ...selectionOptions,
};

export const define: Define = (command, io) => {
  const onJob = (
    usage: string,
    description: string,
    action: (client: Client, name: string, flags: Record<string, unknown>) => Promise<void>,
  ): Command => {
    const added = command.command(usage).description(description);
    return clientCommand(added).action((name: string) => withClient(added, io, (client) => action(client, name, added.opts())));
  };

  defineAdd(command.command("add <name> [command...]").description("create a job; a command of one word is run by /bin/sh"), io);
  const apply = onJob("apply <file>", "create or update the jobs in a JSON or YAML file (- for standard input)", async (client, file, flags) => {
    const { jobsOfFile } = await import("../cron/job-files.ts");
    const read = jobsOfFile(file, await readInput(file, io, MAX_FILE_BYTES), flags);
    for (const warning of read.warnings) client.note(`warning: ${warning}`);
    if (flags["dryRun"] !== true) return applyAll(client, read.jobs, false, flags["note"] as string | undefined);
    const { previewJobs } = await import("../cron/preview.ts");
    exitIfDifferent(flags, await previewJobs(client, read.jobs, flags));
  });
  withApplyOptions(apply.option("--dry-run", "show what would change, and change nothing")).addOption(showSecretsOption());

  const list = command.command("list").alias("ls").description("list jobs, with their next and last runs");
  clientCommand(list)
    .addOption(showSecretsOption())
    .action((flags: SecretsFlags) => withClient(list, io, (client) => listJobs(client, flags)));

  onJob("run <name>", "start a run now, also of a paused job", runNow)
    .option("--arguments <text>", "append this text to the command, for this run only")
    .option("--idempotency-key <key>", "commands with the same key start one run; default: a random key")
    .option("--wait", "wait for the run and its retries; the exit code is 0 only if it succeeded");
  onJob("history <name>", "list a job's runs, newest first, with the reason why one waits, failed or was missed", showHistory);
  defineLogs(command.command("logs <name>").description("print the output of a run"), io);
  onJob("pause <name>", "start no further runs; those that are waiting or running continue", async (client, name) => {
    await call(client, { method: "PUT", path: pathOf(name, "/pause") });
    await client.done("pause", name, `job ${name} is paused`);
  });
  onJob("resume <name>", "continue with the next due time; the paused time is not made up", async (client, name) => {
    const resumed = await call<Pick<JobView, "nextDueAt">>(client, { method: "PUT", path: pathOf(name, "/resume") });
    await client.done("resume", name, `job ${name} is resumed${nextText(resumed)}`);
  });
  onJob("kill <name>", "stop a job's waiting and running runs, without retries", async (client, name) => {
    await call(client, { method: "DELETE", path: pathOf(name, "/runs") });
    await client.done("kill", name, `the runs of job ${name} are being stopped`);
  });
  onJob("remove <name>", "remove a job and its history, and kill its tasks", async (client, name, { force }) => {
    await call(client, { method: "DELETE", path: pathOf(name, `?force=${force === true}`) });
    await client.done("remove", name, `job ${name} is removed`);
  })
    .alias("rm")
    .option("--force", "also if other jobs depend on it; they then no longer run");
  defineServe(command.command("serve").description("run an instance of the cron framework; further instances wait as standbys"), io);
};

function defineAdd(command: Command, io: Io): void {
  clientCommand(command, undefined, jobOptions)
    .option("--env <NAME=value>", "set an environment variable of the task; may be repeated", repeatable)
    .option("--service-secret <NAME=secret>", "set a variable to a secret that you stored with mesarch secret set; may be repeated", repeatable)
    .option("--network-group <name>", "join only this group of an isolated network, and default to --network cluster; may be repeated", repeatable)
    .option("--uri <URI>", "fetch this URI into the task's working directory, extracting archives; may be repeated", repeatable)
    .option("--volume <SOURCE:TARGET[:ro]>", "mount a host file or directory into the task; may be repeated", repeatable)
    .option(
      "--constraint <field:OP:value>",
      "run only on agents with this attribute; operators: EQUALS, LIKE, UNLIKE, IS; may be repeated",
      repeatable,
    )
    .option("--paused", "create the job paused")
    .option("--replace", "replace a job of the same name, and keep its history")
    .addHelpText("after", "\n  mesarch cron add backup --schedule '0 3 * * *' --time-zone Europe/Berlin -- ./backup.sh")
    .action((name: string, words: string[], flags: JobFlags & { readonly replace?: boolean }) =>
      withClient(
        command,
        io,
        async (client, options) => {
          const { jobOfOptions } = await import("../cron/job-files.ts");
          await applyAll(client, [jobOfOptions(name, words, options, flags)], flags.replace !== true);
        },
        jobOptions,
      ),
    );
}

/** Each job is one request. After a failure, the earlier jobs stay applied, and the command can be repeated. */
async function applyAll(client: Client, definitions: readonly JobDefinition[], isCreateOnly: boolean, note?: string): Promise<void> {
  const query = new URLSearchParams({ createOnly: String(isCreateOnly), ...(note && { note }) });
  const api = frameworkApi(client, "cron");
  const isForPeople = client.config.output === "table" || client.config.output === "wide";
  const reports: ApplyReport[] = [];
  for (const { spec, disabled } of definitions) {
    // A TLS handshake would cost more than the request, and applying a job twice changes nothing.
    const request = { method: "PUT", path: `${JOBS}?${query}`, body: { ...spec, disabled }, reusesConnection: !isCreateOnly };
    const reply = await api.call(request).catch((error: unknown) => {
      throw error instanceof MesarchError ? new MesarchError(error.code, `job ${spec.name}: ${error.message}`, { remedy: error.remedy }) : error;
    });
    const report = reply.body as ApplyReport;
    // The warnings about fields were given when the file was read.
    const warnings = report.warnings.slice(isCreateOnly ? 0 : report.fieldWarnings);
    for (const warning of warnings) client.note(`warning: job ${spec.name}: ${warning}`);
    if (isForPeople) client.io.stdout.write(`job ${report.name} ${report.action}${nextText(report)}\n`);
    reports.push(report);
  }
  if (!isForPeople) await client.document({ kind: "CronJobChangeList", items: reports });
}

async function listJobs(client: Client, flags: SecretsFlags): Promise<void> {
  const all = await call<JobView[]>(client, { path: JOBS });
  await client.list(jobs, unlessShown(flags, all, definitionsForOutput));
  noteReasons(client, all);
  for (const { name, warning } of all) if (warning !== undefined) client.note(`warning: job ${name}: ${warning}`);
}

async function showHistory(client: Client, name: string): Promise<void> {
  const job = await call<JobDetails>(client, { path: pathOf(name) });
  await client.list(runs, rowsOf(job));
  if (client.config.output !== "table" && client.config.output !== "wide") return;
  const warnings = job.warning === undefined ? [] : [`warning: ${printable(job.warning)}`];
  const lines = [...warnings, ...(await causeLines(client, rowsOf(job)))];
  if (lines.length > 0) client.io.stdout.write(`\n${lines.join("\n")}\n`);
}

async function runNow(client: Client, name: string, flags: { arguments?: string; idempotencyKey?: string; wait?: boolean }): Promise<void> {
  const { run } = await call<{ run: number }>(client, {
    method: "POST",
    path: pathOf(name, `/runs?${new URLSearchParams({ arguments: flags.arguments ?? "" })}`),
    headers: { "idempotency-key": encodeURIComponent(flags.idempotencyKey ?? randomUUID()) },
    isIdempotent: true,
  });
  await client.done("run", String(run), `run ${run} of job ${name} is queued`);
  if (flags.wait !== true) return;
  using stop = stopSignal(client.io);
  const api = frameworkApi(client, "cron");
  let row: RunRow | undefined;
  let shown: RunRow | undefined;
  do {
    await delay(POLL_MS, stop.signal);
    row = rowsOf((await api.call({ path: pathOf(name), signal: stop.signal })).body as JobDetails).find((each) => each.run === run);
    if (row === undefined) throw new MesarchError("not_found", `run ${run} is no longer in the history of job ${name}`);
    if (row.causes !== undefined && row.message !== shown?.message) client.note(waitText(row));
    if (row.launchFailure !== shown?.launchFailure) for (const line of launchFailureLines(row)) client.note(line);
    shown = row;
  } while (row.outcome === undefined || row.willRetry);
  client.note(`run ${run}: ${row.outcome}${row.message === undefined ? "" : `: ${printable(row.message)}`}`);
  for (const line of await causeLines(client, [row])) client.note(line);
  if (row.outcome !== "succeeded") throw new Exit(row.exitStatus || 1);
}

function defineLogs(command: Command, io: Io): void {
  withStreamOptions(withTimestampsOption(clientCommand(command, connectionOptions, logOptions)))
    .option("-f, --follow", "print new output until the task ends")
    .action((name: string, flags: LogFlags) =>
      withClient(
        command,
        io,
        async (client, { run, attempt, ...given }) => {
          const rows = rowsOf(await call(client, { path: pathOf(name) }));
          const { taskId } =
            rows.find((row) => row.taskId !== undefined && row.run === (run ?? row.run) && row.attempt === (attempt ?? row.attempt)) ?? {};
          if (taskId === undefined) {
            throw new MesarchError("not_found", `job ${name} has no such run with output`, { remedy: `See mesarch cron history ${name}.` });
          }
          using stop = stopSignal(io);
          await printChosenLog(client, taskId, flags, selectionOf(client, given, flags, stop.signal));
        },
        logOptions,
      ),
    );
}

function defineServe(command: Command, io: Io): void {
  addOptions(command, cronOptions, sources)
    .addHelpText("after", "\nSIGTERM and SIGINT hand over to a standby and stop the process. Running tasks continue.")
    .action(async () => {
      const compiled = withExposure("cron", await compileOptions(command, cronOptions, io, checkFramework, sources));
      if (showConfig(command, cronOptions, compiled, io)) return;
      const { logFile, auditLog, launchRate, maxJobsPerPrincipal, unreachableTimeout: unreachableTimeoutMs } = compiled.values;
      await refuseUnwritable({ files: { "log-file": logFile, "audit-log": auditLog } });
      using signals = daemonSignals(io);
      if (!(await waitWhileClone("cron", command.opts<{ config?: string }>().config, io, signals.signal))) return;
      // The client commands start without these modules.
      const [{ runFramework }, { hostCron }] = await Promise.all([import("../daemons/run-framework.ts"), import("../../frameworks/cron/host.ts")]);
      await runFramework("cron", await withListenAddress(compiled), signals, (options) =>
        hostCron(options, { launchRate, maxJobsPerPrincipal, unreachableTimeoutMs }),
      );
    });
}

async function call<T>(client: Client, request: ApiCall): Promise<T> {
  return (await frameworkApi(client, "cron").call(request)).body as T;
}

function pathOf(name: string, rest: string = ""): string {
  if (/^[\s.]*$|\//.test(name)) throw new UsageError(`"${name}" is not a job name (was a variable not set?)`);
  return `${JOBS}/${encodeURIComponent(name.trim())}${rest}`;
}

function nextText({ nextDueAt }: Pick<JobView, "nextDueAt">): string {
  return nextDueAt === undefined ? "" : `; next run at ${timeText(nextDueAt)}`;
}
