/** Changes the backup options of a host's master. */
import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { formatDuration, parseDuration } from "../../util/base/units.ts";
import { type BackupConfig, backupOptions } from "../config/backup-options.ts";
import type { Host } from "./host.ts";
import { runHostCommand } from "./programs.ts";

/** The master's unit makes these directories read-only, inaccessible or temporary. */
const SANDBOXED = /^\/(?:boot|dev|efi|etc|home|root|run(?!\/media\/)|tmp|usr|var\/tmp)(?:\/|$)/;

/** Options that are not given keep their values. The master restarts only if one has changed, and a stopped one stays stopped. */
export async function scheduleBackups(host: Host, given: Partial<BackupConfig>): Promise<void> {
  const { record, paths } = host;
  if (!record.daemons.includes("master")) {
    throw new MesarchError("invalid", "this host has no master", { remedy: "Run the command on each master's host." });
  }
  const chosen = given.backupDir === undefined ? undefined : resolve(given.backupDir);
  if (chosen !== undefined && record.init === "systemd" && SANDBOXED.test(chosen)) {
    throw new MesarchError("invalid", `the master's systemd unit cannot keep files in ${chosen}`, {
      remedy: "Choose a directory below /var/backups, /srv or /mnt.",
    });
  }
  // An existing directory keeps its owner, because it may have other uses.
  if (chosen !== undefined && !existsSync(chosen)) await createDirectory(host, chosen);
  if (chosen !== undefined) await runAsMaster(host, chosen, "test", ["-d", chosen, "-a", "-w", chosen]);
  const values = {
    "backup-dir": chosen,
    "backup-interval": given.backupInterval === undefined ? undefined : formatDuration(given.backupInterval),
    "backup-keep": given.backupKeep,
    "backup-copy": given.backupCopy,
  };
  const managed = Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined));
  const defaults = chosen === undefined ? { "backup-dir": paths.backups } : {};
  const isStarted = await host.supervisor.isStarted("master");
  await host.configure("master", { managed, defaults });
  if (!isStarted) return host.note("The options are saved, but this host's master is stopped. They apply after mesarch host start master.");
  await host.supervisor.start("master");
  await host.untilListening("master");
  host.note(await summary(host));
}

/** In its own directories, the master's user could plant a symbolic link, and root would then give it a directory elsewhere. */
async function createDirectory(host: Host, directory: string): Promise<void> {
  const account = await host.files.account("master");
  const isInOwnDirectory = account !== undefined && hasAncestorOwnedBy(directory, account.uid);
  if (isInOwnDirectory) await runAsMaster(host, directory, "mkdir", ["-p", "-m", "700", directory]);
  else await host.files.directory(directory, { mode: 0o700, owner: "master" });
}

function hasAncestorOwnedBy(path: string, uid: number): boolean {
  const parent = dirname(path);
  if (parent === path) return false;
  return hasAncestorOwnedBy(parent, uid) || (existsSync(parent) && statSync(parent).uid === uid);
}

/** A failure of the program is reported as a lack of access to `directory`. */
async function runAsMaster(host: Host, directory: string, program: string, args: readonly string[]): Promise<void> {
  const account = await host.files.account("master");
  const asMaster = account && [`--reuid=${account.uid}`, `--regid=${account.gid}`, "--init-groups", program, ...args];
  await (asMaster === undefined ? runHostCommand(program, args) : runHostCommand("setpriv", asMaster)).catch(() => {
    throw new MesarchError("invalid", `the master's user cannot write to ${directory}`, {
      remedy: "Name a directory that does not exist yet, or give that user access to this one.",
    });
  });
}

async function summary(host: Host): Promise<string> {
  const interval = (await host.setting("master", "backup-interval")) ?? formatDuration(backupOptions.backupInterval.default);
  if (parseDuration(interval) === 0) return `${host.record.name} saves no backups. To turn them on, add --backup-interval 1h.`;
  return `${host.record.name} saves a backup every ${interval} in ${await host.setting("master", "backup-dir")}. mesarch status shows the result within a minute.
Run this command on the other masters' hosts, too. Keep a copy of ${host.paths.authorityKey}, which is not in the backups.`;
}
