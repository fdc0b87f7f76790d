/** Connects the backup schedule to a master's configuration, its etcd and its metrics. */
import { backgroundClock } from "../../util/async/clock.ts";
import { errorTable, MesarchError } from "../../util/base/errors.ts";
import { userEnvironment } from "../../util/programs/environment.ts";
import { failureReason, ProgramError, runProgram } from "../../util/programs/run-program.ts";
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { masterMetrics } from "../../telemetry/metrics/instruments.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { BackupStatus } from "../../wire/gen/mesarch/v1/backup.ts";
import { kebab } from "../config/declare.ts";
import { type EtcdConfig, etcdOptions } from "../config/etcd-options.ts";
import type { MasterConfig } from "../config/master-options.ts";
import type { SavedSnapshot } from "../snapshot/backup-directory.ts";
import { BackupSchedule } from "../snapshot/backup-schedule.ts";
import { etcdAccess } from "./etcd-access.ts";
import { ownCommand } from "../../util/programs/own-command.ts";

const SAVE_TIMEOUT_MS = 3_600_000;

export type MasterBackups = Pick<BackupSchedule, "status" | "run" | "isSaving">;

export function masterBackups(config: MasterConfig, { log, instruments }: Telemetry, signal: AbortSignal): MasterBackups {
  const { backupDir, backupInterval } = config;
  const source = { expectedBytes: () => databaseBytes(config), save: (path: string) => saveInChild(config, path, signal) };
  const backups =
    backupDir === undefined || backupInterval === 0
      ? noBackups({ master: config.name, state: backupInterval === 0 ? "disabled" : "unconfigured", copies: false })
      : new BackupSchedule({ config: { ...config, backupDir }, source, log, clock: backgroundClock, signal });
  instruments.backupStatus.observe((report) => {
    const current = backups.status().state;
    // The OTLP exporter repeats the last value of a series that is no longer reported.
    for (const state of masterMetrics.backupStatus.keys.state) report(Number(state === current), { state });
  });
  instruments.backupTime.observe((report) => report((backups.status().savedAtMs ?? 0) / 1_000));
  return backups;
}

function noBackups(status: BackupStatus): MasterBackups {
  return { status: () => status, run: async () => {}, isSaving: false };
}

/** Undefined if the backup will have only the cluster's keys, which may be a small part of a shared etcd. */
async function databaseBytes(config: EtcdConfig): Promise<number | undefined> {
  using admin = await EtcdAdmin.connect(await etcdAccess(config));
  if (!(await admin.isAdministrator())) return undefined;
  const { fileBytes } = await admin.status().catch((cause: unknown) => {
    throw new MesarchError("unavailable", `${admin.endpoint} did not report its size`, { cause });
  });
  return fileBytes;
}

/** Verifying reads every row, which would block the master's event loop and fill its heap. */
async function saveInChild(config: EtcdConfig, path: string, signal: AbortSignal): Promise<SavedSnapshot> {
  const keys = (Object.keys(etcdOptions) as (keyof EtcdConfig)[]).filter((key) => config[key] !== undefined);
  const flags = keys.map((key) => `--${kebab(key)}=${String(config[key])}`);
  const [node, ...args] = [...ownCommand(), "snapshot", "save", path, "--output=json", ...flags];
  try {
    const { stdout } = await runProgram(node, args, { timeoutMs: SAVE_TIMEOUT_MS, env: userEnvironment(), signal });
    return JSON.parse(stdout) as SavedSnapshot;
  } catch (error) {
    const reason = failureReason(error);
    const isUnavailable = error instanceof ProgramError && error.failure === errorTable.unavailable.exit;
    throw new MesarchError(isUnavailable ? "unavailable" : "internal", /^error: (.*)/m.exec(reason)?.[1] ?? reason);
  }
}
