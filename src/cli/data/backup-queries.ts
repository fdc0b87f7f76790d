/** Reads a repository of backups. Only a task has its secrets, so the framework launches one, and this process reads its output. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { IndexBackupsView } from "../../frameworks/services/backup-views.ts";
import { type BackupChoice, isBackupId } from "../../frameworks/services/definitions/backup.ts";
import { backupProblemOf } from "../../frameworks/services/features/backups/backup-script.ts";
import type { OneOffView } from "../../frameworks/services/views.ts";
import { exitStatus, isTerminal } from "../../sdk/tasks/tasks.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Client } from "../client.ts";
import { Exit } from "../exit-codes.ts";
import { timeOf } from "./recover.ts";
import { call, pathOf } from "../services/requests.ts";
import { awaitStart } from "../services/run.ts";

export interface StoredBackup {
  readonly index: number;
  readonly id: string;
  readonly takenAt: number;
  readonly bytes: number | undefined;
  /** Identifies the data. It is new for empty volumes, and after a restore. */
  readonly lineage: string | undefined;
}

/** The fields of restic's JSON that are used. */
interface ResticSnapshot {
  readonly id: string;
  readonly time: string;
  readonly hostname: string;
  readonly tags?: readonly string[];
  readonly summary?: { readonly total_bytes_processed?: number };
}

const POLL_MS = 250;
const OFFER_WAIT_MS = 30_000;
const MAX_OUTPUT_BYTES = 32 * 1024 * 1024;

export function parseBackupChoice(text: string, option: string): BackupChoice {
  return text === "latest" || isBackupId(text) ? text : new Date(timeOf(text, Date.now(), option)).toISOString();
}

/** Oldest first. */
export async function listBackups(client: Client, id: string, signal: AbortSignal): Promise<StoredBackup[]> {
  const snapshots = JSON.parse(await query(client, id, {}, signal)) as ResticSnapshot[];
  const backups = snapshots.map(({ id, time, hostname, tags = [], summary }) => ({
    index: Number(hostname.slice(hostname.lastIndexOf("#") + 1)),
    id: id.slice(0, 8),
    takenAt: Date.parse(time),
    bytes: summary?.total_bytes_processed,
    lineage: tags.find((tag) => tag.startsWith("lineage="))?.slice("lineage=".length),
  }));
  return backups.sort((a, b) => a.takenAt - b.takenAt);
}

export async function chooseBackup(
  client: Client,
  id: string,
  index: number,
  from: BackupChoice,
  signal: AbortSignal,
): Promise<Pick<StoredBackup, "id" | "takenAt">> {
  const [chosen = "", time = ""] = (await query(client, id, { index: String(index), from }, signal)).trim().split(" ");
  if (!isBackupId(chosen)) throw new MesarchError("unavailable", "the output of restic was lost", { remedy: "Repeat the command." });
  return { id: chosen, takenAt: Date.parse(time) };
}

/** After an `apply`, opens each repository that is new to its service. Throws if one cannot be used. */
export async function checkRepositories(client: Client, report: ChangeReport, signal: AbortSignal): Promise<void> {
  for (const id of report.backups ?? []) {
    client.note(`${id}: checking the repository of its backups`);
    await listBackups(client, id, signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      // The reason why the task did not start has been printed.
      if (cause instanceof Exit) throw new MesarchError("conflict", `the change is applied, but ${id} cannot be backed up: restic did not start`);
      const { code, message, remedy } = toMesarchError(cause);
      throw new MesarchError(code, `the change is applied, but ${id} cannot be backed up: ${message}`, { remedy, cause });
    });
  }
}

export function restoreError(id: string, { index, problem, probe }: Pick<IndexBackupsView, "index" | "problem" | "probe">): MesarchError {
  if (probe !== undefined) {
    return new MesarchError("conflict", printable(`instance ${index} of ${id} does not start: ${problem}`), {
      remedy:
        probe === "found"
          ? "To choose for all instances, apply the file again with --from-backup, or with --start-empty. The backups are kept in either case."
          : "The search is repeated until it succeeds. To skip it for all instances, apply the file again with --start-empty.",
    });
  }
  const command = `mesarch data restore backup ${id} ${index}`;
  return new MesarchError("conflict", printable(`instance ${index} of ${id} does not start: ${problem}`), {
    remedy:
      `The restore is repeated until it succeeds. mesarch data backups ${id} lists the backups. ` +
      `To choose another, run ${command} --from ID. To start empty, run ${command} --cancel.`,
  });
}

async function query(client: Client, id: string, parameters: Readonly<Record<string, string>>, signal: AbortSignal): Promise<string> {
  const path = `${pathOf("find-backups", id)}?${new URLSearchParams(parameters)}`;
  const submit = async (): Promise<string> => ((await call(client, { method: "POST", path, isIdempotent: true, signal })) as OneOffView).taskId;
  const { taskId } = await awaitStart(client, await submit(), OFFER_WAIT_MS, signal, submit);
  await awaitSuccess(client, taskId, signal);
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const { data } of client.operator.logs(taskId, { stream: "stdout", signal })) {
    parts.push(data);
    bytes += data.length;
    if (bytes > MAX_OUTPUT_BYTES) throw new MesarchError("exhausted", "there are too many backups to list", { remedy: "Use restic snapshots." });
  }
  return Buffer.concat(parts).toString();
}

async function awaitSuccess({ operator }: Client, taskId: string, signal: AbortSignal): Promise<void> {
  for (; ; await delay(POLL_MS, signal)) {
    const { shownState, finished, record } = await operator.task(taskId, { signal });
    if (shownState === TaskState.TASK_FINISHED) return;
    if (shownState === TaskState.TASK_UNREACHABLE) throw new MesarchError("unavailable", `the agent of task ${taskId} is unreachable`);
    // The final status is stored only after the framework has acknowledged the earlier ones.
    if (!isTerminal(shownState) || (!finished && record?.status?.state !== shownState)) continue;
    const status = record?.status;
    const problem = backupProblemOf(status && exitStatus(status)) ?? `restic failed: ${status?.message}`;
    throw new MesarchError("conflict", printable(problem), { remedy: `For the output of restic, run mesarch task logs ${taskId} --stderr.` });
  }
}
