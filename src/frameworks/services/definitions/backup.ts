/** Where and when the volumes of a service are backed up. */
import { type Schedule, scheduleOf } from "../../cron/schedules/schedule.ts";
import type { App, Image } from "./app.ts";

export const KEEP_PERIODS = ["last", "hourly", "daily", "weekly", "monthly", "yearly"] as const;
const NETWORK_PARAMETERS: ReadonlySet<string> = new Set(["dns", "dns-search", "dns-option", "add-host"]);

export interface Backup {
  /** A restic repository, such as `s3:https://s3.example/bucket/path`. */
  readonly repository: string;
  readonly region?: string | undefined;
  /** The names of secrets that the service's owner has stored. */
  readonly secrets: { readonly password: string; readonly accessKeyId: string; readonly secretAccessKey: string };
  /** A cron expression. */
  readonly schedule: string;
  readonly timeZone?: string | undefined;
  /** With `all`, nothing is deleted. */
  readonly keep: Readonly<Partial<Record<(typeof KEEP_PERIODS)[number], number>>> | "all";
  /** Undefined for the default, so that an upgrade of the framework also upgrades restic. */
  readonly image?: string | undefined;
  /** The memory limit of restic, in MiB. */
  readonly mem: number;
  readonly timeoutSeconds: number;
}

/** `latest`, a time in the form of `toISOString`, or the id of a backup. */
export type BackupChoice = string;

export function isBackupId(choice: BackupChoice): boolean {
  return /^[0-9a-f]{8,64}$/.test(choice);
}

export function isBackupChoice(text: string): boolean {
  return text === "latest" || isBackupId(text) || (text.length === 24 && new Date(text).toJSON() === text);
}

export function backupSchedule({ schedule, timeZone }: Pick<Backup, "schedule" | "timeZone">): Schedule {
  return scheduleOf(schedule, timeZone, 0, schedule.split(/\s+/).length === 5 ? "vixie" : undefined);
}

/** The Docker parameters that the backup task inherits from its service. They decide how it resolves the repository's name. */
export function backupParameters({ container }: App): Image["parameters"] {
  return container?.docker?.parameters.filter(({ key }) => NETWORK_PARAMETERS.has(key)) ?? [];
}
