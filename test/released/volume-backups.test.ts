/**
 * The repository in 9c060cda/restic.tar.gz was created by the backup script of release 0.4.0, with restic 0.18.1. It has two backups of
 * an instance with two volumes. Between them, a line was appended to `tables/orders`.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ava from "ava";
import { BACKUP_SCRIPTS } from "../../src/frameworks/services/features/backups/backup-script.ts";
import { type BackupJob, backupPaths, backupVariables } from "../../src/frameworks/services/features/backups/backup-task.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { Isolation } from "../support/hosts/isolated-hosts.ts";
import { runWithVolumes } from "./volume-root.ts";

const test = ava.serial.skipIf(Isolation.missing ?? missingProgram("restic"));

function setUp(t) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-released-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  execFileSync("tar", ["-xzf", join(import.meta.dirname, "9c060cda/restic.tar.gz"), "-C", directory]);
  const app = {
    id: "/shop/db",
    container: { volumes: ["data", "/var/log/db"].map((containerPath) => ({ containerPath, mode: "RW", persistent: { size: 8 } })) },
    durability: { backup: { repository: join(directory, "repository"), keep: { last: 2 } } },
  };
  const [data, logs] = backupPaths(app).map((path) => join(directory, path));
  for (const path of [data, logs]) mkdirSync(path, { recursive: true });
  return { data, logs, run: (job: BackupJob) => runWithVolumes(directory, BACKUP_SCRIPTS[job.action], backupVariables(app, job)) };
}

test("9c060cda: its backups of volumes are listed", async (t) => {
  const backups = JSON.parse(await setUp(t).run({ action: "list" }));
  t.deepEqual(
    backups.map(({ short_id: id, hostname, tags }) => `${id} ${hostname} ${tags}`),
    ["04cf1efc /shop/db#0 service=/shop/db,lineage=811391d9", "7c70a838 /shop/db#0 service=/shop/db,lineage=811391d9"],
  );
});

for (const [from, orders] of [
  ["latest", "first order\nsecond order\n"],
  ["04cf1efc", "first order\n"],
])
  test(`9c060cda: its backup ${from} is restored with its files, owners and modes`, async (t) => {
    const { data, logs, run } = setUp(t);
    await run({ action: "restore", index: 0, from });
    const entries = execFileSync("find", [".", "-printf", "%p %M %U:%G\n"], { cwd: data, encoding: "utf8" });
    t.deepEqual(entries.trim().split("\n").sort(), [
      ". drwx------ 999:999",
      "./current lrwxrwxrwx 999:999",
      "./tables drwxr-xr-x 999:999",
      "./tables/orders -rw------- 999:999",
    ]);
    t.is(readFileSync(join(data, "current"), "utf8"), orders);
    t.is(readFileSync(join(logs, "db.log"), "utf8"), "started\n");
  });
