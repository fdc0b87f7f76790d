/** The commands for backups of volumes: `data backup`, `data backups` and `data restore backup`. */
import { randomUUID } from "node:crypto";
import type { Command } from "commander";
import type { ServiceDetails } from "../../frameworks/services/api/native.ts";
import type { IndexBackupsView } from "../../frameworks/services/backup-views.ts";
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { duration } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { confirm, isInteractive } from "../confirm.ts";
import { type Io, stopSignal } from "../io.ts";
import { age, type Kind, measuredSize } from "../output/render.ts";
import { lastOutput, outputLines } from "../task/last-output.ts";
import { chooseBackup, listBackups, parseBackupChoice, restoreError, type StoredBackup } from "./backup-queries.ts";
import { call, details, pathOf } from "../services/requests.ts";
import { copiesDetails } from "./transfers.ts";
import { failureLine, waitLine } from "../services/views.ts";
import { parseIndex } from "./volumes.ts";

interface Options {
  readonly waitMs: number;
  readonly detach?: boolean;
  readonly from?: string;
  readonly yes?: boolean;
  readonly cancel?: boolean;
}

const POLL_MS = 250;
const MAX_FAILURES = 3;
const DETACH_HELP = "return when the request is stored";
const waitOptions = { wait: duration({ doc: "Maximum time to wait for the result; the work continues afterwards", default: "6h", min: 1 }) };

const rows: Kind<StoredBackup> = {
  name: "VolumeBackup",
  columns: [
    { header: "INSTANCE", value: ({ index }) => index, align: "right" },
    { header: "ID", value: ({ id }) => id },
    { header: "AGE", value: ({ takenAt }) => age(Date.now() - takenAt) },
    { header: "TAKEN", value: ({ takenAt }) => new Date(takenAt).toISOString() },
    { header: "SIZE", value: ({ bytes }) => (bytes === undefined ? undefined : measuredSize(bytes)), align: "right" },
    { header: "LINEAGE", value: ({ lineage }) => lineage },
  ],
};

export function defineBackup(command: Command, io: Io): void {
  command.arguments("<id> [index]").description("back up the volumes of a service now; default: those of all instances");
  clientCommand(command, undefined, waitOptions)
    .option("-d, --detach", DETACH_HELP)
    .action((id: string, index: string | undefined, flags: Partial<Options>) =>
      withClient(command, io, (client, { wait: waitMs }) => backUp(client, id, index, { ...flags, waitMs }), waitOptions),
    );
}

export function defineBackups(command: Command, io: Io): void {
  command.arguments("<id>").description("list the backups of a service's volumes in its repository");
  clientCommand(command).action((name: string) =>
    withClient(command, io, async (client) => {
      using stop = stopSignal(io);
      const { id, volumeBackups = [] } = await copiesDetails(client, name);
      await client.list(rows, (await listBackups(client, id, stop.signal)).reverse());
      for (const { index, problem } of volumeBackups) if (problem !== undefined) client.note(printable(`warning: instance ${index}: ${problem}`));
    }),
  );
}

export function defineRestoreBackup(command: Command, io: Io): void {
  command.arguments("<id> [index]").description("restart an instance with a backup, and keep its present volumes");
  clientCommand(command, undefined, waitOptions)
    .option("--from <backup>", "a backup's id, a time such as 2027-01-31T09:00Z, or an age such as 2d; default: the latest")
    .option("--cancel", "give up a restore that has not finished; the instance starts empty")
    .option("-y, --yes", "confirm; required without a terminal")
    .option("-d, --detach", DETACH_HELP)
    .action((id: string, index: string | undefined, flags: Partial<Options>) =>
      withClient(command, io, (client, { wait: waitMs }) => restore(client, id, index, { ...flags, waitMs }), waitOptions),
    );
}

async function backUp(client: Client, name: string, given: string | undefined, options: Options): Promise<void> {
  const service = await copiesDetails(client, name);
  const { id } = service;
  const requests = new Map<number, number>();
  for (const index of indexesOf(service, given)) {
    const reply = await call(client, { method: "POST", path: `${pathOf("backup", id)}?index=${index}`, isIdempotent: true });
    requests.set(index, (reply as { requestedAt: number }).requestedAt);
  }
  if (options.detach === true) return client.done("backup", id, `the backup of ${id} is requested`);
  for (const [index, requestedAt] of requests) {
    const { taskId, problem } = await follow(client, id, index, options, ({ lastAttempt, activity, nextAt, problem }) => {
      if (lastAttempt?.action === "backup" && lastAttempt.startedAt >= requestedAt) return lastAttempt;
      const isPrevented = activity === "restore" || (activity === undefined && nextAt === undefined && problem !== undefined);
      return isPrevented ? { taskId: undefined, problem: problem ?? "it is being restored" } : undefined;
    });
    if (problem === undefined) continue;
    if (taskId !== undefined) for (const line of outputLines(await lastOutput(client.operator, taskId))) client.note(line);
    throw new MesarchError("conflict", printable(`the backup of ${id}, instance ${index}: ${problem}`));
  }
  await client.done("backup", id, `${id} is backed up; mesarch data backups ${id} lists its backups`);
}

async function restore(client: Client, name: string, given: string | undefined, options: Options): Promise<void> {
  if (options.cancel === true && options.from !== undefined) throw new UsageError("--cancel cannot be combined with --from");
  const from = parseBackupChoice(options.from ?? "latest", "--from");
  const service = await copiesDetails(client, name, true);
  const { id } = service;
  const [index = 0, ...others] = indexesOf(service, given);
  if (others.length > 0) throw new UsageError(`${id} has ${others.length + 1} instances; add the index of one, such as ${index}`);
  const path = `${pathOf("restore-backup", id)}?index=${index}`;
  if (options.cancel === true) {
    await call(client, { method: "DELETE", path });
    return client.done("restore-backup", id, `the restore of ${id}, instance ${index} is cancelled; mesarch data kept lists earlier volumes`);
  }
  const chosen = await interruptible(client, (signal) => chooseBackup(client, id, index, from, signal));
  const data = `the backup ${chosen.id.slice(0, 8)} of ${new Date(chosen.takenAt).toISOString()}`;
  client.note(`instance ${index} of ${id} would restart with ${data} (${age(Date.now() - chosen.takenAt)} ago). Its present volumes would be kept.`);
  if (options.yes !== true && !isInteractive(client.io)) {
    throw new MesarchError("invalid", "not confirmed: the instance would continue without its later writes", { remedy: "To confirm, add --yes." });
  }
  if (options.yes !== true) await confirm(client.io, "Continue without its later writes?");
  await call(client, { method: "POST", path: `${path}&from=${chosen.id}&requestId=${randomUUID()}`, isIdempotent: true });
  if (options.detach === true) return client.done("restore-backup", id, `the restore has begun; mesarch service status ${id} shows its progress`);
  const failures = new Set<string>();
  await follow(client, id, index, options, (view, { instances, lastFailure }) => {
    if (view.activity === "restore" && view.problem !== undefined) throw restoreError(id, view);
    if (view.activity === "restore") return undefined;
    if (view.lastAttempt === undefined) throw new MesarchError("conflict", `the restore was given up; see mesarch service events ${id}`);
    if (lastFailure?.index === index && lastFailure.at >= view.lastAttempt.endedAt && failures.add(lastFailure.taskId).size >= MAX_FAILURES) {
      throw new MesarchError("conflict", printable(`${id} has ${data}, but keeps failing: ${failureLine(lastFailure)}`));
    }
    return instances.find((instance) => instance.index === index && instance.isReady);
  });
  await client.done("restore-backup", id, `instance ${index} of ${id} runs with ${data}; mesarch data kept lists its earlier volumes`);
}

function indexesOf({ id, volumeBackups }: ServiceDetails, given: string | undefined): number[] {
  if (given !== undefined) return [parseIndex(given)];
  if (volumeBackups?.length === 0) throw new MesarchError("conflict", `${id} has no instances`, { remedy: "Scale it up first." });
  // The framework explains why a service has no backups.
  return volumeBackups?.map(({ index }) => index) ?? [0];
}

async function interruptible<T>({ io }: Client, run: (signal: AbortSignal) => Promise<T>): Promise<T> {
  using stop = stopSignal(io);
  return await run(stop.signal);
}

/** Resolves with the first result of `check`. An outage of the framework or of the masters does not end the wait. */
async function follow<T>(
  client: Client,
  id: string,
  index: number,
  { waitMs }: Options,
  check: (view: IndexBackupsView, service: ServiceDetails) => T | undefined,
): Promise<T> {
  using stop = stopSignal(client.io);
  const shown = new Set<string>();
  for (const deadline = performance.now() + waitMs; performance.now() < deadline; await delay(POLL_MS, stop.signal)) {
    const service = await details(client, id).catch((error: unknown) => {
      if (!errorTable[toMesarchError(error).code].retryable) throw error;
      client.note(toMesarchError(error).message);
    });
    if (service === undefined) continue;
    const view = service.volumeBackups?.find((each) => each.index === index);
    if (view === undefined) throw new MesarchError("conflict", `${id} was changed, and instance ${index} has no backups now`);
    const result = check(view, service);
    if (result !== undefined) return result;
    const waits = service.waiting.filter(({ causes, indexes }) => causes !== undefined && indexes.includes(index)).map(waitLine);
    const progress = view.taskId === undefined ? view.waitsFor && `waiting: ${view.waitsFor}` : `${view.activity} in task ${view.taskId}`;
    for (const line of [...waits, progress ?? []].flat()) if (shown.size < shown.add(line).size) client.note(printable(`${id} #${index}: ${line}`));
  }
  throw new MesarchError("timed_out", `instance ${index} of ${id} has no result after ${age(waitMs)}; the work continues`, {
    remedy: `See mesarch service status ${id}.`,
  });
}
