/** `mesarch snapshot`: schedules, saves, verifies and restores backups of etcd, which has the cluster's state. */
import type { Command } from "commander";
import { MesarchError } from "../../util/base/errors.ts";
import type { Define } from "../commands.ts";
import { type BackupConfig, backupOptions, checkBackupInterval } from "../config/backup-options.ts";
import { answerOptions } from "../config/client-options.ts";
import { duration, onOff, path, text, type Values } from "../config/declare.ts";
import { etcdOptions } from "../config/etcd-options.ts";
import { checkHostAddress, rootOptions } from "../config/host-options.ts";
import { etcdAccess, etcdEndpoints } from "../daemons/etcd-access.ts";
import { etcdConfigOf, hostEtcdOptions, hostEtcdSources } from "../host/etcd-options.ts";
import { type Io, stopSignal } from "../io.ts";
import { addOptions, compileOptions } from "../options.ts";
import { counted, measuredSize } from "../output/render.ts";
import { progressLines } from "../snapshot/progress.ts";

const START_TIMEOUT_MS = 120_000;

const scheduleOptions = { ...backupOptions, ...rootOptions };
const scheduleSources = { env: ["root"] };
const saveOptions = {
  output: answerOptions.output,
  force: onOff({ doc: "Replace the file if it exists, once the new snapshot is verified", default: false }),
  stale: onOff({ doc: "Also accept an etcd member without a quorum, which may lack the latest changes", default: false }),
  ...hostEtcdOptions,
};
const inspectOptions = { output: answerOptions.output, etcdPrefix: etcdOptions.etcdPrefix };
const inspectSources = { env: Object.keys(inspectOptions) };
const restoreOptions = {
  saveCurrent: path({ doc: "File for a snapshot of the state that is replaced; default: the snapshot's name with .replaced-TIME" }),
  discard: text({ doc: "Id of another cluster with agents that etcd contains, to confirm that it is replaced", placeholder: "id" }),
  newEtcd: onOff({ doc: "After etcd has lost its quorum permanently: create a new etcd on this host, and restore into that", default: false }),
  address: text({ doc: "With --new-etcd: the new address of this host, if it has changed", check: checkHostAddress, placeholder: "host" }),
  timeout: duration({ doc: "With --new-etcd: maximum time to wait for each step", default: "5m", min: 1_000 }),
  ...hostEtcdOptions,
};

export const define: Define = (command, io) => {
  defineSchedule(command.command("schedule").description("turn on or change the automatic backups of etcd on this host's master"), io);
  defineSave(command.command("save <file>").description("save a verified snapshot of etcd, while the cluster runs"), io);
  defineInspect(command.command("inspect <file>").description("verify a snapshot, and show what it contains"), io);
  defineRestore(
    command.command("restore <file>").description("replace the registry with a snapshot; stop all masters first, and leave etcd running"),
    io,
  );
  defineAccept(command.command("accept"), io);
  command.addHelpText("after", "\nA snapshot lacks the files in volumes. For those, see mesarch data.");
};

function defineAccept(command: Command, io: Io): void {
  command.description("give up the routes, certificates and instances that a restore of etcd has lost, and continue its drains");
  addOptions(command, answerOptions)
    .option("-y, --yes", "confirm; required without a terminal")
    .action(async ({ yes = false }: { yes?: boolean }) => {
      // The other subcommands start without the client of the masters.
      const { acceptRestore } = await import("../services/accept-restore.ts");
      await acceptRestore(command, io, yes);
    });
}

function defineSchedule(command: Command, io: Io): void {
  addOptions(command, scheduleOptions, scheduleSources)
    .addHelpText("after", "\nIt writes the given options to master.yaml, keeps the others, and restarts the master. Tasks are not affected.")
    .action(async () => {
      const { values, origins } = await compileOptions(command, scheduleOptions, io, checkBackupInterval, scheduleSources);
      const given = Object.entries(values).filter(([key]) => origins[key as keyof BackupConfig] !== "default");
      const [{ lockHost, openHost }, { scheduleBackups }] = await Promise.all([import("../host/preflight.ts"), import("../host/backups.ts")]);
      const host = await openHost(values.root, io, START_TIMEOUT_MS).catch((error: unknown) => {
        if (!(error instanceof MesarchError) || error.code !== "not_found") throw error;
        throw new MesarchError("not_found", error.message, { remedy: "Start a manually configured master with --backup-dir instead." });
      });
      await using _lock = await lockHost(host.paths);
      await scheduleBackups(host, Object.fromEntries(given));
    });
}

function defineSave(command: Command, io: Io): void {
  addOptions(command, saveOptions, hostEtcdSources).action(async (file: string) => {
    const compiled = await compileOptions(command, saveOptions, io, () => [], hostEtcdSources);
    const etcd = await etcdAccess(await etcdConfigOf(compiled, command, io));
    const { saveSnapshot } = await import("../snapshot/save.ts");
    using stop = stopSignal(io);
    const { force: mayOverwrite, stale: isStale, output } = compiled.values;
    const snapshot = await saveSnapshot(etcd, file, { mayOverwrite, isStale, progress: progressLines(io.stderr), signal: stop.signal });
    const { bytes, meta, rows } = snapshot;
    if (output === "json" || output === "yaml") {
      const { renderSnapshot } = await import("../snapshot/summary.ts");
      io.stdout.write(await renderSnapshot(file, snapshot, output));
    }
    if (snapshot.scope === "cluster") io.stderr.write("etcd gives a full snapshot only to its root, so this file has only the cluster's own keys\n");
    io.stderr.write(`saved and verified ${file}: cluster ${meta.clusterId}, ${counted(rows.size, "row")}, ${measuredSize(bytes)}\n`);
  });
}

function defineInspect(command: Command, io: Io): void {
  addOptions(command, inspectOptions, inspectSources).action(async (file: string) => {
    const { values } = await compileOptions(command, inspectOptions, io, () => [], inspectSources);
    const [{ readSnapshot }, { renderSnapshot }] = await Promise.all([import("../snapshot/snapshot-file.ts"), import("../snapshot/summary.ts")]);
    io.stdout.write(await renderSnapshot(file, await readSnapshot(file, values.etcdPrefix, progressLines(io.stderr)), values.output));
  });
}

function checkRestore({ address, newEtcd }: Values<typeof restoreOptions>): string[] {
  return address !== undefined && !newEtcd ? ["address requires new-etcd"] : [];
}

function defineRestore(command: Command, io: Io): void {
  addOptions(command, restoreOptions, hostEtcdSources)
    .option("-y, --yes", "confirm; without it, the command only verifies the file and shows what it would do")
    .action(async (file: string, { yes = false }: { yes?: boolean }) => {
      const compiled = await compileOptions(command, restoreOptions, io, checkRestore, hostEtcdSources);
      const config = await etcdConfigOf(compiled, command, io);
      const { newEtcd, root, timeout, address, saveCurrent, discard } = compiled.values;
      const [{ readSnapshot }, { lastWrite }, { restoreIntoEtcd, restoreIntoNewEtcd }] = await Promise.all([
        import("../snapshot/snapshot-file.ts"),
        import("../snapshot/summary.ts"),
        import("../snapshot/run-restore.ts"),
      ]);
      const snapshot = await readSnapshot(file, config.etcdPrefix, progressLines(io.stderr));
      const endpoints = await etcdEndpoints(config);
      if (!yes) {
        const target = newEtcd ? "a new etcd on this host would get" : `the registry at ${endpoints.join(", ")} would be replaced by`;
        const state = `the state of cluster ${snapshot.meta.clusterId} from ${lastWrite(snapshot) ?? "an unknown time"}`;
        throw new MesarchError("invalid", `not confirmed: ${target} ${state}`, { remedy: "Stop all masters first. To confirm, add --yes." });
      }
      if (newEtcd) await restoreIntoNewEtcd(snapshot, { root, timeout, address, endpoints }, io);
      else await restoreIntoEtcd(snapshot, await etcdAccess(config), { file, saveCurrent, discard }, io);
    });
}
