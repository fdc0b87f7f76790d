/** The options of a master's scheduled backups. */
import { duration, integer, type Option, path, type RawValue, type Read, text, type Values } from "./declare.ts";

const group = "Backups of the cluster's state";
const MIN_INTERVAL_MS = 1_000;

/** The command may contain credentials, so it is never shown. */
const backupCopy: Option<string | undefined> = {
  ...text({
    doc: 'Shell command that copies each backup, "$1", off this host, or a program that takes the file as its argument; none: no copy',
    placeholder: "command",
    show: () => "…",
    group,
  }),
  read: readCommand,
};

export const backupOptions = {
  backupDir: path({ doc: "Directory in which this master saves verified snapshots of etcd on a schedule", placeholder: "directory", group }),
  backupInterval: duration({ doc: "Time between backups; 0 turns off the backups, and the reports that they are missing", default: "1h", group }),
  backupKeep: integer({ doc: "Number of backups that this master keeps", default: 24, min: 1, max: 1_000, group }),
  backupCopy,
};

export type BackupConfig = Values<typeof backupOptions>;

/** Unlike other options, a shell command keeps its quotes and variables. */
function readCommand(raw: RawValue): Read<string> {
  const command = typeof raw === "string" ? raw.trim() : "";
  if (isProgram(command) || /\$\{?[1@]/.test(command)) return { value: command };
  return { problem: `the command must use "$1", which is the backup's path. In a shell, put the whole command in single quotes` };
}

function isProgram(command: string): boolean {
  return /^[\w./+-]+$/.test(command);
}

/** Returns the shell script that copies "$1", or undefined if backups are not copied. */
export function copyScript({ backupCopy: command }: BackupConfig): string | undefined {
  if (command === undefined || command === "none") return undefined;
  return isProgram(command) ? `${command} "$1"` : command;
}

export function checkBackupInterval({ backupInterval }: BackupConfig): string[] {
  return backupInterval !== 0 && backupInterval < MIN_INTERVAL_MS ? ["backup-interval must be at least 1s, or 0 to turn backups off"] : [];
}

export function checkBackups(config: BackupConfig): string[] {
  const lacksDirectory = copyScript(config) !== undefined && config.backupDir === undefined;
  return [...checkBackupInterval(config), ...(lacksDirectory ? ["backup-copy requires backup-dir"] : [])];
}
