/** Runs the scripts of backups with the real restic, and with no other programs than they may use. The S3 server is rclone on loopback. */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { hash, randomBytes } from "node:crypto";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { createServer, request as httpRequest } from "node:http";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import ava from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { RESTIC_HELPERS } from "../../../src/core/model/images/restic.ts";
import { BACKUP_SCRIPTS, EXIT } from "../../../src/frameworks/services/features/backups/backup-script.ts";
import { type BackupJob, backupVariables } from "../../../src/frameworks/services/features/backups/backup-task.ts";
import { Btrfs } from "../../support/hosts/btrfs.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { createRepository } from "./cheap-repository.ts";

const Programs = { missing: missingProgram("restic", "rclone", "busybox", "python3") };
const Snapshots = { missing: Programs.missing ?? Btrfs.missing };
const test = ava.serial.skipIf(Programs.missing);
const KEYS = { RESTIC_PASSWORD: "password", AWS_ACCESS_KEY_ID: "test-access-key", AWS_SECRET_ACCESS_KEY: "test-secret-key" };
const pathOf = (program) => execFileSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).trim();

const checkPart = (round, maxParts) => ({ isDamaged: false, read: { round, maxParts } });
const BACKUP = { action: "backup", index: 0, lineage: "good", isRestored: false } as const;
const RESTORE = { action: "restore", index: 0, from: "latest" } as const;

/** A repository in a directory, and one volume. The other programs are those of BusyBox, as in restic's image, or the host's. */
function setUp(t, helpers: "busybox" | "host" = "busybox") {
  t.timeout(600_000);
  const directory = mkdtempSync(join(tmpdir(), "backup-script-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [bin, root, repository] = ["bin", "volumes", "repository"].map((name) => join(directory, name));
  const data = join(root, "data");
  for (const path of [bin, data]) mkdirSync(path, { recursive: true });
  createRepository(repository);
  for (const name of RESTIC_HELPERS) symlinkSync(pathOf(helpers === "host" ? name : "busybox"), join(bin, name));
  /** `prelude` runs before each call of restic, which it can name as `$real`. */
  const wrap = (prelude = "") =>
    writeFileSync(join(bin, "restic"), `#!/bin/sh\nreal=${pathOf("restic")}\n${prelude}\nexec $real "$@"`, { mode: 0o755 });
  wrap();
  const run = (job: BackupJob, variables = {}, id = "/db") => {
    const own = backupVariables({ id, durability: { backup: { repository, keep: { last: 1 }, timeoutSeconds: 600 } } }, job);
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
  const backUp = (status, lineage, { index = 0, isRestored = false, id = "/db", variables = {}, check } = {}) => {
    writeFileSync(join(data, "file"), `${id} ${index} ${lineage}`);
    return expect(status, { action: "backup", index, lineage, isRestored, check }, variables, id);
  };
  const list = async () => JSON.parse(await expect(0, { action: "list" }));
  return { directory, root, data, repository, wrap, expect, backUp, list };
}

for (const helpers of ["busybox", "host"] as const)
  test(`retention and restores keep services, instances and lineages apart, with the programs of ${helpers}`, async (t) => {
    const { directory, root, data, wrap, expect, backUp, list } = setUp(t, helpers);
    // A restore by time counts in whole seconds, and a fast machine makes several backups in one. So each backup gets its own second.
    const count = join(directory, "count");
    wrap(`case "$*" in *--force*) echo >>${count}; set -- "$@" --time "2020-01-01 00:00:0$(grep -c '' ${count})";; esac`);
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

test("a backup with a future date does not make the retention delete the new one (11.3)", async (t) => {
  const { repository, wrap, backUp } = setUp(t);
  wrap('case "$*" in *--force*) set -- "$@" --time "2100-01-01 00:00:00";; esac');
  await backUp(0, "good");
  wrap();
  await backUp(EXIT.misdated, "good");
  t.is(readdirSync(join(repository, "snapshots")).length, 2);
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
  await backUp(EXIT.retentionLocked, "good", { check: checkPart(0, 1) });
  t.is(locks().length, 1);
  wrap(`$real "$@" 2>$TMPDIR/errors; status=$?; sed 's/(\\([0-9ms.]* ago)\\)/(1h\\1/' $TMPDIR/errors >&2; exit $status`);
  await backUp(0, "good");
  t.deepEqual(locks(), []);
  t.is(readdirSync(join(repository, "snapshots")).length, 1);
});

/** Maps the files, and overwrites them page by page for each line of its input. */
const MAPPED_WRITER = `
import mmap, os, sys
maps = [mmap.mmap(os.open(path, os.O_RDWR), 0) for path in sys.argv[1:]]
for line in sys.stdin:
    for each in maps:
        for offset in range(0, len(each), 4096): each[offset:offset + 4096] = os.urandom(4096)
    print(flush=True)`;

function mappedWriter(t, directory: string, count: number) {
  const paths = Array.from({ length: count }, (_, index) => join(directory, `mapped-${index}`));
  for (const path of paths) writeFileSync(path, Buffer.alloc(16_384));
  const writer = spawn("python3", ["-c", MAPPED_WRITER, ...paths], { stdio: ["pipe", "pipe", "inherit"] });
  const exit = once(writer, "exit");
  t.teardown(() => (writer.kill(), exit));
  return () => (writer.stdin.write("\n"), once(writer.stdout, "data"));
}

const contentsOf = (directory) => readdirSync(directory).map((name) => [name, hash("sha256", readFileSync(join(directory, name)))]);

test("a file is backed up again although its times, size and inode are the same", async (t) => {
  const { expect } = setUp(t);
  // In memory, no page is ever cleaned, so only the first write to it changes the times.
  const live = mkdtempSync("/dev/shm/backup-script-");
  t.teardown(() => rmSync(live, { recursive: true }));
  const overwrite = mappedWriter(t, live, 1);
  const facts = () => ["mtimeNs", "ctimeNs", "size", "ino"].map((field) => statSync(join(live, "mapped-0"), { bigint: true })[field]);
  await overwrite();
  const [factsBefore, contentsBefore] = [facts(), contentsOf(live)];
  await expect(0, BACKUP, { BACKUP_ROOT: live });
  await overwrite();
  const contents = contentsOf(live);
  t.deepEqual(facts(), factsBefore);
  t.notDeepEqual(contents, contentsBefore);
  await expect(0, BACKUP, { BACKUP_ROOT: live });
  writeFileSync(join(live, "mapped-0"), "lost");
  await expect(0, RESTORE, { BACKUP_ROOT: live });
  t.deepEqual(contentsOf(live), contents);
});

ava.serial.skipIf(Snapshots.missing)("a restore of files that were written through mmap equals their snapshot", async (t) => {
  const { directory, expect, data } = setUp(t);
  const [image, disk] = [join(directory, "image"), join(directory, "disk")];
  const sh = (script) => promisify(execFile)("sh", ["-ec", script]);
  await sh(`truncate -s 256M ${image}; mkfs.btrfs -q ${image}; mkdir ${disk}; mount -o loop,nodatacow ${image} ${disk}`);
  t.teardown(() => sh(`umount ${disk}`));
  await sh(`btrfs subvolume create ${disk}/live`);
  const overwrite = mappedWriter(t, join(disk, "live"), 200);
  await overwrite();
  // The first snapshot is taken during the last writes, so it can have their times without their data.
  await Promise.all([sh(`btrfs subvolume snapshot -r ${disk}/live ${disk}/busy`), overwrite()]);
  await sh(`btrfs subvolume snapshot -r ${disk}/live ${disk}/idle`);
  for (const snapshot of ["busy", "idle"]) {
    await sh(`mount --bind ${disk}/${snapshot} ${data}`);
    await expect(0, BACKUP).finally(() => sh(`umount ${data}`));
    await expect(0, RESTORE);
    t.is(contentsOf(data).length, 200);
    t.deepEqual(contentsOf(data), contentsOf(join(disk, snapshot)));
  }
});

/** Backs up a file of random bytes, and returns the pack that has them. */
async function largestPack({ data, repository, backUp }) {
  writeFileSync(join(data, "random"), randomBytes(200_000));
  await backUp(0, "good", { check: checkPart(0, 32) });
  const files = readdirSync(join(repository, "data"), { recursive: true }).map((name) => join(repository, "data", name));
  return files.find((path) => statSync(path).size > 200_000);
}

for (const [helpers, fault] of [
  ["host", "damaged"],
  ["busybox", "missing"],
] as const) {
  test(`a ${fault} pack is found, no backup is deleted then, and the documented repair works`, async (t) => {
    const rig = setUp(t, helpers);
    const { directory, data, repository, backUp, expect, list } = rig;
    const pack = await largestPack(rig);
    const bytes = readFileSync(pack);
    rmSync(pack);
    if (fault === "damaged") writeFileSync(pack, bytes.fill(0, 1_000, 2_000));
    await backUp(EXIT.damaged, "good", { check: checkPart(5, 32) });
    await backUp(0, "good", { check: { isDamaged: true } });
    t.is((await list()).length, 3);

    const env = { ...KEYS, RESTIC_REPOSITORY: repository, RESTIC_CACHE_DIR: join(directory, "cache") };
    const restic = (...args) => promisify(execFile)(pathOf("restic"), args, { env, cwd: directory });
    await (fault === "damaged" ? restic("repair", "packs", basename(pack)) : restic("repair", "index"));
    const { stdout } = await restic("repair", "snapshots", "--dry-run");
    const incomplete = stdout.split(/^snapshot /m).filter((part) => part.includes("would save new snapshot"));
    await restic("forget", ...incomplete.map((part) => part.slice(0, 8)));
    t.deepEqual(await list(), []);
    await backUp(0, "good", { check: { isDamaged: true, read: { round: 6, maxParts: 1 } } });
    const contents = contentsOf(data);
    rmSync(join(data, "random"));
    await expect(0, RESTORE);
    t.deepEqual(contentsOf(data), contents);
  });
}

test("a large repository is read in parts, and a check that does not finish is no damage", async (t) => {
  const rig = setUp(t, "host");
  const { wrap, backUp, expect, list } = rig;
  const pack = await largestPack(rig);
  const bytes = readFileSync(pack);
  rmSync(pack);
  writeFileSync(pack, bytes.fill(0, 1_000, 2_000));
  // 1,000 MiB are read in four parts. restic assigns a pack by the first byte of its id.
  wrap(`case "$*" in *stats*) echo '{"total_size":${1_000 << 20},"total_blob_count":1}'; exit;; esac`);
  const round = parseInt(basename(pack).slice(0, 2), 16);
  await backUp(0, "good", { check: checkPart(round + 1, 32) });
  await backUp(EXIT.damaged, "good", { check: checkPart(round + 4, 32) });
  await backUp(EXIT.damaged, "good", { check: checkPart(round + 2, 2) });
  wrap('case "$*" in *check*) exec sleep 600;; esac');
  await backUp(EXIT.unchecked, "good", { check: checkPart(round, 1), variables: { BACKUP_TIMEOUT: "1" } });
  t.is((await list()).length, 1);
  rmSync(join(rig.data, "random"));
  await expect(EXIT.corrupt, RESTORE);
});

/** An S3 server with one bucket, behind a proxy. `intercept` may return the status and the code of an error for a request. */
async function s3Server(t, directory: string) {
  const bucket = join(directory, "s3/bucket");
  mkdirSync(bucket, { recursive: true });
  createRepository(join(bucket, "db"));
  const [port] = await freePorts(1);
  const keys = `${KEYS.AWS_ACCESS_KEY_ID},${KEYS.AWS_SECRET_ACCESS_KEY}`;
  const server = spawn("rclone", ["serve", "s3", "--config", "/dev/null", "--addr", `127.0.0.1:${port}`, "--auth-key", keys, join(directory, "s3")]);
  t.teardown(() => server.kill());
  await eventually("the S3 server", () => fetch(`http://127.0.0.1:${port}`));
  const proxy = createServer((request, response) => {
    const { method, url: path, headers } = request;
    const [status, code, message] = s3.intercept(`${method} ${path}`) || [];
    if (status !== undefined)
      return void request
        .resume()
        .on("end", () => response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`));
    const forwarded = httpRequest({ host: "127.0.0.1", port, method, path, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode, reply.headers)),
    );
    request.pipe(forwarded.on("error", () => response.destroy()));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => proxy.close().closeAllConnections());
  const s3 = { bucket, at: (path) => ({ RESTIC_REPOSITORY: `s3:http://127.0.0.1:${proxy.address().port}/${path}` }), intercept: (_request) => false };
  return s3;
}

test("each mistake in the definition has its own status", async (t) => {
  const { directory, backUp, expect } = setUp(t);
  const s3 = await s3Server(t, directory);
  const [closedPort] = await freePorts(1);
  const attempt = (status, variables) => backUp(status, "good", { variables: { ...s3.at("bucket/db"), ...variables } });
  const region = { AWS_DEFAULT_REGION: "eu-central-1" };
  s3.intercept = (request) => request.startsWith("PUT /bucket/read-only/") && [403, "AccessDenied", "Access Denied"];
  await attempt(0, {});
  await Promise.all([
    attempt(EXIT.password, { RESTIC_PASSWORD: "wrong" }),
    attempt(EXIT.emptySecret, { RESTIC_PASSWORD: "" }),
    attempt(EXIT.keys, { AWS_ACCESS_KEY_ID: "another-key" }),
    attempt(EXIT.keys, { AWS_SECRET_ACCESS_KEY: "another-secret" }),
    attempt(EXIT.keys, s3.at("bucket/read-only")),
    attempt(EXIT.bucket, s3.at("bucet/db")),
    attempt(EXIT.bucket, { ...s3.at("bucet/db"), ...region }),
    expect(EXIT.bucket, { action: "list" }, { ...s3.at("bucet/db"), ...region }),
    expect(0, { action: "list" }, { ...s3.at("bucket/new"), ...region }),
    attempt(EXIT.address, { RESTIC_REPOSITORY: `s3:http://127.0.0.1:${closedPort}/bucket/db` }),
  ]);
  t.deepEqual(readdirSync(join(directory, "s3")), ["bucket"]);
});

test("the creation of a repository outlasts errors of the server, and a leftover key is explained", async (t) => {
  const { directory, backUp } = setUp(t);
  const s3 = await s3Server(t, directory);
  createRepository(join(s3.bucket, "leftover"));
  rmSync(join(s3.bucket, "leftover/config"));
  await backUp(EXIT.noConfig, "good", { variables: s3.at("bucket/leftover") });
  // The S3 client does not repeat a request with this status by itself, so each failure is one retry of restic.
  let failures = 0;
  s3.intercept = (request) => request === "PUT /bucket/new/config" && ++failures <= 3 && [507, "Unavailable", "Please try again."];
  await backUp(0, "good", { variables: { ...s3.at("bucket/new"), AWS_DEFAULT_REGION: "eu-central-1", BACKUP_KEEP: "" } });
  t.is(failures, 4);
});

test("a probe succeeds only if the instance is known to have no backup", async (t) => {
  const { directory, expect, backUp } = setUp(t);
  const probe = { action: "probe", index: 0 } as const;
  await expect(0, probe, { RESTIC_REPOSITORY: join(directory, "absent") });
  await backUp(0, "good");
  await expect(EXIT.hasBackups, probe);
  await expect(0, probe, {}, "/other");
  await expect(EXIT.password, probe, { RESTIC_PASSWORD: "wrong" }, "/other");
});
