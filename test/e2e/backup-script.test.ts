/** Runs the scripts of backups with BusyBox and the real restic. The S3 server is rclone on loopback. */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ava from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { BACKUP_SCRIPTS, EXIT } from "../../src/frameworks/services/launch/backup-script.ts";
import { type BackupJob, backupVariables } from "../../src/frameworks/services/launch/backup-task.ts";
import { eventually } from "../support/eventually.ts";
import { missingProgram } from "../support/host-programs.ts";

const test = ava.serial.skipIf(missingProgram("restic", "rclone", "busybox"));
const KEYS = { RESTIC_PASSWORD: "password", AWS_ACCESS_KEY_ID: "test-access-key", AWS_SECRET_ACCESS_KEY: "test-secret-key" };
const pathOf = (program) => execFileSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).trim();

/** A repository in a directory, and one volume. */
function setUp(t) {
  t.timeout(600_000);
  const directory = mkdtempSync(join(tmpdir(), "backup-script-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [bin, root, repository] = ["bin", "volumes", "repository"].map((name) => join(directory, name));
  const data = join(root, "data");
  for (const path of [bin, data]) mkdirSync(path, { recursive: true });
  execFileSync(pathOf("busybox"), ["--install", "-s", bin]);
  /** `prelude` runs before each call of restic, which it can name as `$real`. */
  const wrap = (prelude = "") =>
    writeFileSync(join(bin, "restic"), `#!/bin/sh\nreal=${pathOf("restic")}\n${prelude}\nexec $real "$@"`, { mode: 0o755 });
  wrap();
  const run = (job: BackupJob, variables = {}, id = "/db") => {
    const own = backupVariables({ id, durability: { backup: { repository, keep: { last: 1 } } } }, job);
    const env = { ...own, ...KEYS, PATH: bin, MESOS_SANDBOX: directory, BACKUP_ROOT: root, BACKUP_LOCK_WAIT: "0s", ...variables };
    return new Promise((resolve) =>
      execFile(join(bin, "sh"), ["-c", BACKUP_SCRIPTS[job.action]], { env }, (error, out, err) => resolve({ status: error?.code ?? 0, out, err })),
    );
  };
  const expect = async (status, ...args: Parameters<typeof run>) => {
    const result = await run(...args);
    t.is(result.status, status, result.out + result.err);
    return result.out;
  };
  const backUp = (status, lineage, { index = 0, isRestored = false, id = "/db", variables = {} } = {}) => {
    writeFileSync(join(data, "file"), `${id} ${index} ${lineage}`);
    return expect(status, { action: "backup", index, lineage, isRestored }, variables, id);
  };
  const list = async () => JSON.parse(await expect(0, { action: "list" }));
  return { directory, root, data, repository, wrap, expect, backUp, list };
}

test("retention and restores keep services, instances and lineages apart", async (t) => {
  const { root, data, expect, backUp, list } = setUp(t);
  const restore = (status, from, index = 0) => expect(status, { action: "restore", index, from });
  t.deepEqual(await list(), []);
  writeFileSync(join(data, "sparse"), "");
  truncateSync(join(data, "sparse"), 8 << 20);
  chmodSync(data, 0o710);
  await backUp(0, "good");
  await backUp(0, "second", { index: 1 });
  await backUp(0, "foreign", { id: "/db2" });
  await backUp(0, "good");
  await backUp(EXIT.otherData, "empty");
  const backups = await list();
  t.deepEqual(
    backups.map(({ hostname, tags }) => `${hostname} ${tags[1]}`),
    ["/db#1 lineage=second", "/db#0 lineage=good", "/db#0 lineage=empty"],
  );
  await restore(EXIT.ambiguous, "latest");
  await restore(EXIT.noBackup, backups[0].short_id);
  await restore(EXIT.noBackup, "2001-01-01T00:00:00.000Z");

  rmSync(data, { recursive: true });
  mkdirSync(data);
  writeFileSync(join(data, "leftover"), "of an earlier attempt");
  await restore(0, new Date(backups[1].time).toISOString());
  t.deepEqual(readdirSync(data), ["file", "sparse"]);
  t.is(readFileSync(join(data, "file"), "utf8"), "/db 0 good");
  t.is(statSync(data).mode & 0o777, 0o710);
  t.is(statSync(join(data, "sparse")).blocks, 0);

  await backUp(EXIT.otherData, "continued", { isRestored: true });
  writeFileSync(join(data, "file"), "damaged");
  await restore(0, "latest");
  t.is(readFileSync(join(data, "file"), "utf8"), "/db 0 continued");
  mkdirSync(join(root, "added"));
  await restore(EXIT.otherVolumes, backups[1].short_id);
});

test("a deletion that restic only pretends is noticed, and only an old lock is removed", async (t) => {
  const { directory, repository, wrap, backUp } = setUp(t);
  await backUp(0, "good");
  wrap('case "$*" in *--prune*) exit 0;; esac');
  await backUp(EXIT.retention, "good");

  const env = { ...KEYS, RESTIC_REPOSITORY: repository, RESTIC_CACHE_DIR: join(directory, "cache") };
  const holder = spawn(pathOf("restic"), ["backup", "--stdin"], { env, stdio: ["pipe", "ignore", "ignore"] });
  t.teardown(() => holder.kill("SIGKILL"));
  const locks = () => readdirSync(join(repository, "locks")).filter((name) => name.length === 64);
  await eventually("the lock", () => locks().length === 1);
  holder.kill("SIGKILL");
  await once(holder, "exit");
  wrap();
  await backUp(EXIT.retention, "good");
  t.is(locks().length, 1);
  wrap(`$real "$@" 2>$TMPDIR/errors; status=$?; sed 's/(\\([0-9ms.]* ago)\\)/(1h\\1/' $TMPDIR/errors >&2; exit $status`);
  await backUp(0, "good");
  t.deepEqual(locks(), []);
  t.is(readdirSync(join(repository, "snapshots")).length, 1);
});

test("each mistake in the definition has its own status", async (t) => {
  const { directory, backUp } = setUp(t);
  mkdirSync(join(directory, "s3/bucket"), { recursive: true });
  const [port, closedPort] = await freePorts(2);
  const keys = `${KEYS.AWS_ACCESS_KEY_ID},${KEYS.AWS_SECRET_ACCESS_KEY}`;
  const server = spawn("rclone", ["serve", "s3", "--config", "/dev/null", "--addr", `127.0.0.1:${port}`, "--auth-key", keys, join(directory, "s3")]);
  t.teardown(() => server.kill());
  await eventually("the S3 server", () => fetch(`http://127.0.0.1:${port}`));
  const attempt = (status, variables) =>
    backUp(status, "good", { variables: { RESTIC_REPOSITORY: `s3:http://127.0.0.1:${port}/bucket/db`, ...variables } });
  await attempt(0, {});
  await Promise.all([
    attempt(EXIT.password, { RESTIC_PASSWORD: "wrong" }),
    attempt(EXIT.emptySecret, { RESTIC_PASSWORD: "" }),
    attempt(EXIT.keys, { AWS_ACCESS_KEY_ID: "another-key" }),
    attempt(EXIT.keys, { AWS_SECRET_ACCESS_KEY: "another-secret" }),
    attempt(EXIT.bucket, { RESTIC_REPOSITORY: `s3:http://127.0.0.1:${port}/bucet/db` }),
    attempt(EXIT.address, { RESTIC_REPOSITORY: `s3:http://127.0.0.1:${closedPort}/bucket/db` }),
  ]);
  t.deepEqual(readdirSync(join(directory, "s3")), ["bucket"]);
});
