/** `mesarch data`: the volumes of services, with their copies and backups, and every way to get their data back. */
import type { Define } from "../commands.ts";
import { defineBackup, defineBackups, defineRestoreBackup } from "../data/backups.ts";
import { defineCopies, defineMove, defineRestoreCopy } from "../data/copies.ts";
import { defineAccept, defineRestoreDirectory, defineRestoreKept } from "../data/volume-recovery.ts";
import { defineKept, definePurge, defineWipe } from "../data/volumes.ts";
import { defineRelease } from "../data/release.ts";

const DATA_HELP = `
To choose a way to get data back, see mesarch data restore --help.
These commands are for the files in volumes. For backups of the cluster's state, see mesarch snapshot.`;

const RESTORE_HELP = `
If a host is only out of contact, waiting for it loses nothing, unless the service has onHostLoss: recover.
If you cannot wait, switch the host off first, because it may still run the instance.
Then take the first source that you have:

  copy        Use it if the host is lost, or with --from to undo recent damage.
              Needs:  durability.copies. mesarch data copies ID lists the copy and the snapshots.
              Loses:  the writes since the snapshot, which by default is taken every minute.
                      --dry-run shows the loss. --as starts a second service, and loses nothing.
              mesarch data restore copy shop/db --host-is-off

  backup      Use it if the host and its copy are lost, or if the damage is older than the snapshots.
              Needs:  durability.backup. mesarch data backups ID lists the backups.
              Loses:  the writes since that backup. The instance is down during the download.
              mesarch data restore backup shop/db --from 2d

  kept        Use it to undo a wipe or a restore, once the host of the earlier volumes is up.
              Needs:  volumes that were kept. mesarch data kept lists them, each with a time.
              Loses:  the writes since the instance left those volumes. Nothing is merged.
              mesarch data restore kept shop/db TIME

  directory   Use it if you have the files, for example on the disk of a host that was declared gone.
              Needs:  the files on the instance's present host, and root there.
              Loses:  whatever those files lack. The instance is stopped during the copy.
              mesarch data restore directory shop/db 0 /mnt/old/data

Each of these keeps the data that it replaces. Earlier volumes stay on their host until mesarch data purge.
After copy --from, the replaced data is a snapshot, and the last five of those stay while there is space.
After directory, the replaced files are in volumes-before-import, in the agent's work directory.

Other cases:
  The service was removed. This loses nothing until its volumes are purged:
      mesarch service restore shop/db
  The service or its whole cluster is gone. This loses the writes since the last backup of its volumes:
      mesarch service apply compose.yaml --from-backup
  You have no source, or cannot wait for one. The instance starts without data, and its volumes are kept:
      mesarch data wipe shop/db 0 --keep
  etcd is lost. This loses the cluster's changes since etcd's backup, and restores no files of volumes:
      mesarch snapshot restore FILE

The manual has the steps, in docs/recover/lost-data.md, and for etcd in docs/recover/cluster-state.md.`;

export const define: Define = (command, io) => {
  command.commandsGroup("Inspect:");
  defineCopies(command.command("copies"), io);
  defineBackups(command.command("backups"), io);
  defineKept(command.command("kept"), io);

  command.commandsGroup("Protect and move:");
  defineBackup(command.command("backup"), io);
  defineMove(command.command("move"), io);

  command.commandsGroup("Get data back:");
  const restore = command.command("restore").description("get data back from a copy, a backup, kept volumes or a directory");
  defineRestoreCopy(restore.command("copy"), io);
  defineRestoreBackup(restore.command("backup"), io);
  defineRestoreKept(restore.command("kept"), io);
  defineRestoreDirectory(restore.command("directory"), io);
  restore.addHelpText("after", RESTORE_HELP);

  command.commandsGroup("Give data up:");
  defineWipe(command.command("wipe"), io);
  defineAccept(command.command("accept"), io);
  defineRelease(command.command("release"), io);
  definePurge(command.command("purge"), io);
  command.addHelpText("after", DATA_HELP);
};
