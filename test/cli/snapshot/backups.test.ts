/** Scheduled backups in a real directory, with a manual clock and without etcd. */
import { chownSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { backupOptions, checkBackups, copyScript } from "../../../src/cli/config/backup-options.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { masterBackups } from "../../../src/cli/daemons/master-backups.ts";
import { checkBackupStates } from "../../../src/cli/diagnostics/backup-checks.ts";
import { affectsExitCode } from "../../../src/cli/diagnostics/finding.ts";
import { scheduleBackups } from "../../../src/cli/host/backups.ts";
import { HostFiles } from "../../../src/cli/host/files.ts";
import { BackupSchedule } from "../../../src/cli/snapshot/backup-schedule.ts";
import { deletionsForSpace } from "../../../src/cli/snapshot/retention.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const [MINUTE, HOUR, START] = [60_000, 3_600_000, Date.UTC(2030, 0, 1)];
const at = (hour: number, generation = 1): string => `auto.m1.2030-01-01T0${hour}0000Z.c1.g${generation}.db`;

async function setUp(t, copy?: string) {
  const root = mkdtempSync(join(tmpdir(), "mesarch-backups-"));
  const stop = new AbortController();
  t.teardown(() => (stop.abort(), rmSync(root, { recursive: true })));
  const directory = join(root, "my $backups");
  const clock = new ManualClock(0, START);
  const etcd = { clusterId: "c1", generation: 1, bytes: 4, error: undefined };
  const warnings: string[] = [];
  const save = async (path: string) => {
    writeFileSync(path, "data");
    if (etcd.error !== undefined) throw etcd.error;
    return etcd;
  };
  const options = {
    config: { name: "m1", backupDir: directory, backupInterval: HOUR, backupKeep: 3, backupCopy: copy && `cd ${root}; ${copy}` },
    source: { expectedBytes: async () => etcd.bytes, save },
    log: { info: () => {}, warn: (message) => warnings.push(message) },
    clock,
    signal: stop.signal,
  };
  let schedule: BackupSchedule;
  const restart = () => (schedule = new BackupSchedule(options)).resume();
  const after = async (...pauses: number[]) => {
    for (const ms of pauses) {
      clock.advance(ms);
      await schedule.check(etcd.clusterId);
    }
  };
  await restart();
  const files = () => readdirSync(directory).toSorted();
  return { root, directory, clock, etcd, warnings, restart, after, files, status: () => schedule.status(), check: (id) => schedule.check(id) };
}

test("backups follow the interval across restarts, and the newest are kept in a private directory", async (t) => {
  const { after, restart, files, status, directory } = await setUp(t);
  t.is(status().state, "pending");
  await after(0, 30 * MINUTE);
  await restart();
  await after(0);
  t.deepEqual(files(), [at(0)]);
  await after(30 * MINUTE, HOUR, HOUR);
  t.deepEqual(files(), [at(1), at(2), at(3)]);
  t.like(status(), { state: "ok", savedAtMs: START + 3 * HOUR });
  t.is(statSync(directory).mode & 0o777, 0o700);
});

test("retention removes the remains of an interrupted save, and no file of a user or another master", async (t) => {
  const { after, files, directory } = await setUp(t);
  mkdirSync(join(directory, ".saving.m1"), { recursive: true });
  const foreign = ["backup.db", `${at(0)}.gz`, `${at(0)}.replaced-1`, at(0).replace("m1", "m1-b"), ".saving.m2"];
  for (const name of [...foreign, ".saving.m1/snapshot.7.partial"]) writeFileSync(join(directory, name), "");
  const link = at(0).replace("2030", "2029");
  symlinkSync("backup.db", join(directory, link));
  await after(0, HOUR, HOUR, HOUR);
  t.deepEqual(files(), [...foreign, link, at(1), at(2), at(3)].toSorted());
});

test("an emptied etcd replaces no backup, and the problem names the file to restore", async (t) => {
  const { after, check, clock, restart, files, status, etcd } = await setUp(t);
  await after(0, HOUR);
  etcd.clusterId = "c2";
  await restart();
  await after(0);
  t.regex(status().problem, new RegExp(`contains cluster c2.* restore /.*${at(1)}`));
  clock.advance(HOUR);
  await check("c1");
  await after(HOUR, HOUR, HOUR);
  t.deepEqual(files(), [at(0), at(1)]);
});

test("the last backup before a restore is never deleted", async (t) => {
  const { after, files, etcd } = await setUp(t);
  await after(0, HOUR);
  etcd.generation = 7;
  await after(HOUR, HOUR, HOUR, HOUR);
  t.deepEqual(files(), [at(1), at(3, 7), at(4, 7), at(5, 7)]);
});

test("backups continue and rotate after the clock is set back", async (t) => {
  const { after, restart, files, clock } = await setUp(t);
  await after(10_000 * HOUR, HOUR, HOUR);
  clock.setWall(START);
  await restart();
  await after(0, HOUR, HOUR);
  t.deepEqual(files(), [at(0), at(1), at(2)]);
});

test("a failed save and a full disk are reported and retried, and delete nothing", async (t) => {
  const { after, files, status, etcd } = await setUp(t);
  await after(0, HOUR, HOUR);
  etcd.error = new MesarchError("internal", "the snapshot is corrupt");
  await after(HOUR);
  t.like(status(), { state: "failing", problem: "the snapshot is corrupt" });
  Object.assign(etcd, { error: undefined, bytes: 2 ** 60 });
  await after(MINUTE);
  t.regex(status().problem, /the disk of .* free, and a backup needs/);
  t.deepEqual(files(), [at(0), at(1), at(2)]);
  etcd.bytes = 4;
  await after(MINUTE);
  t.is(status().state, "ok");
});

test("a shortage of space deletes as few backups as necessary, and never the newest two", (t) => {
  const files = ["a", "b", "c", "d"].map((name) => ({ name, cluster: "c1", generation: 1, bytes: 10 }));
  const deleted = [-5, 10, 11, 21].map((bytes) => deletionsForSpace(files, bytes)?.map(({ name }) => name));
  t.deepEqual(deleted, [[], ["a"], ["a", "b"], undefined]);
});

test("an outage of etcd is logged, and is in the status only when the backup is overdue", async (t) => {
  const { after, status, etcd, warnings } = await setUp(t);
  await after(0);
  etcd.error = new MesarchError("unavailable", "no quorum");
  await after(HOUR);
  t.is(status().state, "ok");
  t.deepEqual(warnings, ["a backup failed: no quorum"]);
  await after(16 * MINUTE);
  t.like(status(), { state: "failing", problem: "a backup is more than 15min overdue: no quorum" });
});

test("a failed copy is retried without a new backup, and its output is only in the log", async (t) => {
  const { after, files, status, warnings, root } = await setUp(t, 'head -c 2000000 /dev/zero; echo password; cp "$1" remote/');
  await after(0);
  t.is(status().problem, "the copy command failed; see that master's log");
  t.regex(warnings[0], /exited with status 1[^]*password/);
  mkdirSync(join(root, "remote"));
  await after(MINUTE);
  t.is(status().state, "ok");
  t.deepEqual([files(), readdirSync(join(root, "remote"))], [[at(0)], [at(0)]]);
});

test("a hanging copy is killed when the next backup is due", async (t) => {
  const { after, files, status, clock, root } = await setUp(t, "[ -e pid ] || { echo $$ > pid; exec sleep 600; }");
  const hanging = after(0);
  const pid = await eventually("the command", () => readFileSync(join(root, "pid"), "utf8").trim() || undefined);
  clock.advance(HOUR);
  await hanging;
  t.regex(status().problem, /did not finish in time/);
  await eventually("its end", () => !existsSync(`/proc/${pid}`));
  await after(0, MINUTE);
  t.deepEqual([files(), status().state], [[at(0), at(1)], "ok"]);
});

test("the copy command keeps its quotes and variables, must use the file, and is never shown", (t) => {
  const script = (backupCopy: string) => copyScript(compile(backupOptions, { flags: { backupDir: "/b", backupCopy } }, checkBackups).values);
  t.is(script('"$TOOL" "${1}"'), '"$TOOL" "${1}"');
  t.is(script("/usr/local/bin/upload"), '/usr/local/bin/upload "$1"');
  t.is(script("none"), undefined);
  t.throws(() => script("cp  /mnt"), { message: /single quotes/ });
  t.is(backupOptions.backupCopy.show("secret"), "…");
});

test("the copy command is not in the process list, nor in the environment of its programs", async (t) => {
  // A minimal Linux has no ps, and macOS has no /proc.
  const printArguments = "{ cat /proc/$$/cmdline || ps -ww -o args= -p $$; }";
  const { root, after, status } = await setUp(t, `password=hunter2; ${printArguments} > seen; env >> seen; cp "$1" copy`);
  await after(0);
  t.is(status().state, "ok");
  t.regex(readFileSync(join(root, "seen"), "utf8"), /backup-copy/);
  t.notRegex(readFileSync(join(root, "seen"), "utf8"), /hunter2/);
  t.is(readFileSync(join(root, "copy"), "utf8"), "data");
});

test("a directory that the master's unit cannot keep is refused", async (t) => {
  const host = { record: { daemons: ["master"], init: "systemd" } };
  for (const backupDir of ["/tmp", "/run/backups", "/home/ann/b", "/srv/../root/b"])
    await t.throwsAsync(scheduleBackups(host, { backupDir }), { message: /systemd unit cannot keep files/ });
});

test("root creates no backup directory through a link in a directory of the master's user", async (t) => {
  const { root } = await setUp(t);
  const account = { uid: process.getuid!() || 65_534, gid: process.getgid!() || 65_534 };
  chownSync(root, account.uid, account.gid);
  mkdirSync(join(root, "protected"), { mode: 0o555 });
  symlinkSync("protected", join(root, "link"));
  const files = Object.assign(new HostFiles(true), { account: async () => account });
  const host = { record: { daemons: ["master"], init: "none" }, files };
  await t.throwsAsync(scheduleBackups(host, { backupDir: join(root, "link/backups") }), { message: /the master's user cannot write/ });
  t.deepEqual(readdirSync(join(root, "protected")), []);
});

test("the metric is 0 for the other states, so that an alert ends with its cause", (t) => {
  const telemetry = new TelemetryRecorder();
  masterBackups({ name: "m1", backupInterval: 0 }, telemetry, new AbortController().signal);
  const series = telemetry.readGauges().filter(({ name }) => name === "mesarch.backup.status");
  const values = Object.fromEntries(series.map(({ attributes, value }) => [attributes.state, value]));
  t.deepEqual(values, { unconfigured: 0, disabled: 1, pending: 0, ok: 0, failing: 0 });
});

test("doctor names the masters without backups, and keeps the exit code of a cluster from an earlier release", (t) => {
  const findings = (...states) =>
    checkBackupStates(
      states.map((state, i) => ({ master: `m${i}`, state, savedAtMs: 0 })),
      5 * MINUTE,
    );
  t.like(findings("ok", "unconfigured"), [{ status: "warning", message: "no backups are scheduled on m1" }]);
  t.false(findings("unconfigured").some(affectsExitCode));
  t.like(findings("ok", "disabled"), [{ status: "ok", message: "m0 5m ago, m1 off; no copy command" }]);
  t.deepEqual(findings(), []);
});
