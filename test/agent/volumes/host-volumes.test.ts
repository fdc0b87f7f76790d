import test from "ava";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { chmod, chown, mkdir, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { AccessRequest } from "../../../src/agent/volumes/access.ts";
import { MEBIBYTE, volumeSpec } from "../../contracts/volumes-contract.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";
import { VolumeHost } from "./volume-host.ts";
import { Root } from "../../support/prerequisites.ts";

const Mounts = { missing: Root.missing ?? SmallDisk.missing };
const Loops = { missing: Root.missing ?? SmallDisk.missingExt4 };

const user = (uid: number, holder: string, isReadOnly = false): AccessRequest => ({ uid, gid: uid, holder, isReadOnly });

/** Whether the shell command succeeds for this user in this directory. */
function succeeds(uid: number, command: string, directory: string): boolean {
  return spawnSync("sh", ["-c", `cd "$1" && ${command}`, "sh", directory], { uid, gid: uid }).status === 0;
}

test("volumes are where Mesos keeps them", async (t) => {
  const host = await VolumeHost.make(t);
  const volumes = await host.open();
  const all = [host.disks.ROOT, host.disks.PATH, { type: "PATH", root: "relative" } as const, host.disks.MOUNT].map((disk) =>
    volumeSpec({ role: "eng/db", disk }),
  );
  for (const volume of all) await volumes.create(volume);
  const expected = ["work/volumes/roles/eng db/data", "path/volumes/roles/eng db/data", "work/relative/volumes/roles/eng db/data", "mount"];
  t.deepEqual(
    all.map((volume) => volumes.directoryOf(volume)),
    expected.map((path) => join(host.directory, path)),
  );
  for (const path of expected) t.is(statSync(join(host.directory, path)).mode & 0o777, 0o700);
});

for (const type of ["ROOT", "MOUNT"] as const) {
  test(`${type}: a destroy removes links and odd names, and not what the links lead to`, async (t) => {
    const host = await VolumeHost.make(t);
    const [volumes, volume] = [await host.open(), volumeSpec({ disk: host.disks[type] })];
    const outside = join(host.directory, "outside");
    await mkdir(outside);
    await writeFile(join(outside, "file"), "kept");
    await volumes.create(volume);
    await symlink(outside, host.pathOf(volume, "link"));
    await mkdir(host.pathOf(volume, ".hidden/-rf"), { recursive: true });
    await symlink(outside, host.pathOf(volume, ".hidden/-rf/link"));
    await chmod(host.pathOf(volume, ".hidden"), 0o500);
    if (process.platform === "linux") await writeFile(Buffer.concat([Buffer.from(host.pathOf(volume, "x")), Buffer.from([0xff])]), "");
    await volumes.destroy(volume);
    t.is(await readFile(join(outside, "file"), "utf8"), "kept");
    t.deepEqual(readdirSync(type === "MOUNT" ? host.pathOf(volume) : join(host.work, "volumes/.state")), []);
    t.is(volumes.directoryOf(volume), undefined);
  });

  test(`${type}: the data of a lost journal is neither shown to a new volume nor removed with it`, async (t) => {
    const host = await VolumeHost.make(t);
    const volume = volumeSpec({ disk: host.disks[type] });
    await (await host.open()).create(volume);
    await host.write(volume, "rows", "1");
    const successor = await host.open({ journal: () => "second" });
    await t.throwsAsync(successor.create(volume), { code: "conflict", message: /holds data that is not this volume's/ });
    await t.throwsAsync(successor.use(volume, user(0, "run")), { code: "conflict" });
    t.is(successor.directoryOf(volume), undefined);
    await successor.destroy(volume);
    t.deepEqual(await host.read(volume), { rows: "1" });
    await rm(host.pathOf(volume, "rows"));
    t.is(await successor.use(volume, user(0, "run")), host.pathOf(volume));
  });

  test.skipIf(Mounts.missing)(`${type}: a destroy waits until nothing is mounted inside the volume`, async (t) => {
    const host = await VolumeHost.make(t);
    const [volumes, volume] = [await host.open(), volumeSpec({ disk: host.disks[type] })];
    await volumes.create(volume);
    const [outside, inner] = [join(host.directory, "outside"), host.pathOf(volume, "inner")];
    for (const each of [outside, inner]) await mkdir(each);
    await writeFile(join(outside, "file"), "kept");
    execFileSync("mount", ["--bind", outside, inner]);
    await t.throwsAsync(volumes.destroy(volume), { code: "conflict", message: /inner is mounted inside it/ });
    execFileSync("umount", [inner]);
    await volumes.destroy(volume);
    t.deepEqual([await host.read(volume), readdirSync(outside)], [{}, ["file"]]);
  });
}

for (const type of ["PATH", "MOUNT"] as const) {
  test.skipIf(Mounts.missing)(`${type}: a disk that is not mounted after a reboot does not pass for an empty volume`, async (t) => {
    const host = await VolumeHost.make(t);
    const [{ root }, device] = [host.disks[type], join(host.directory, "device")];
    const volume = volumeSpec({ disk: host.disks[type] });
    for (const each of [root, device]) await mkdir(each, { recursive: true });
    execFileSync("mount", ["--bind", device, root]);
    await (await host.open()).create(volume);
    await host.write(volume, "rows", "1");
    execFileSync("umount", [root]);
    const rebooted = await host.open();
    await rebooted.recover([volume]);
    t.regex(String(host.problems), /cannot be recovered: the disk .* was on the file system at/);
    await t.throwsAsync(rebooted.use(volume, user(0, "run")), { code: "unavailable" });
    await t.throwsAsync(rebooted.destroy(volume), { code: "unavailable" });
    await t.throwsAsync(rebooted.create({ ...volume, id: "other" }), { code: "unavailable" });
    t.deepEqual(readdirSync(root), []);
    execFileSync("mount", ["--bind", device, root]);
    await rebooted.use(volume, user(0, "run"));
    t.deepEqual(await host.read(volume), { rows: "1" });
  });
}

test("a volume whose directory has vanished is not created again, and can be destroyed", async (t) => {
  const host = await VolumeHost.make(t);
  const [volumes, volume] = [await host.open(), volumeSpec()];
  await volumes.create(volume);
  await rm(join(host.work, "volumes"), { recursive: true });
  await t.throwsAsync(volumes.use(volume, user(0, "run")), { message: /its directory .* is missing/ });
  await volumes.destroy(volume);
  await volumes.create(volume);
  t.true(existsSync(host.pathOf(volume)));
});

test("a create and a destroy that a crash has interrupted are completed by their repetition", async (t) => {
  const host = await VolumeHost.make(t);
  const volume = volumeSpec();
  await (await host.open()).create(volume);
  const [name] = readdirSync(join(host.work, "volume-records"));
  const record = join(host.work, "volume-records", name!);
  await writeFile(record, readFileSync(record, "utf8").replace('"isComplete":true', '"isComplete":false'));
  await rm(dirname(host.pathOf(volume)), { recursive: true });
  await (await host.open()).create(volume);
  await host.write(volume, "rows", "1");

  const state = join(host.work, "volumes/.state");
  await rename(host.pathOf(volume), join(state, `trash-${name!.replace(".json", "")}-0`));
  await (await host.open()).destroy(volume);
  t.deepEqual([readdirSync(state), existsSync(record)], [[], false]);
});

test("the named Docker volumes of an earlier release keep their data and stay private", async (t) => {
  const host = await VolumeHost.make(t);
  await mkdir(join(host.work, "volumes"), 0o700);
  for (const name of ["roles", "cache"]) await mkdir(join(host.work, "volumes", name, "data"), { recursive: true });
  await writeFile(join(host.work, "volumes/roles/data/file"), "named");
  const volume = volumeSpec({ role: "data", id: "file" });
  await (await host.open()).create(volume);
  await host.write(volume, "rows", "1");
  await host.open();
  t.deepEqual(await host.read(volume), { rows: "1" });
  t.is(await readFile(join(host.work, "volumes/.roles/data/file"), "utf8"), "named");
  t.deepEqual(
    ["", ".roles", "cache"].map((name) => statSync(join(host.work, "volumes", name)).mode & 0o777),
    [0o711, 0o700, 0o700],
  );
});

test.skipIf(Root.missing)("a volume passes to the user of the next task with that user's files, and no other user can enter it", async (t) => {
  const host = await VolumeHost.make(t);
  const [volumes, volume] = [await host.open(), volumeSpec()];
  const outside = join(host.directory, "outside");
  await writeFile(outside, "");
  await chown(outside, 1001, 1001);
  const directory = await volumes.use(volume, user(1001, "first"));
  t.true(succeeds(1001, `umask 077; echo 1 > rows; ln -s ${outside} link`, directory));
  t.false(succeeds(1002, "true", directory));
  await writeFile(join(directory, "third"), "");
  await chown(join(directory, "third"), 1003, 1003);
  await volumes.use(volume, user(1002, "second"));
  t.true(succeeds(1002, "echo 2 >> rows", directory));
  t.false(succeeds(1001, "true", directory));
  t.deepEqual([statSync(outside).uid, statSync(join(directory, "third")).uid], [1001, 1003]);
});

test.skipIf(Root.missing)("a task of the same user finds the owners and modes that the previous one left", async (t) => {
  const host = await VolumeHost.make(t);
  const [volumes, volume] = [await host.open(), volumeSpec()];
  const directory = await volumes.use(volume, user(0, "first"));
  await chown(directory, 999, 999);
  await chmod(directory, 0o750);
  await (await host.open()).use(volume, user(0, "second"));
  t.like(statSync(directory), { uid: 999, mode: 0o40750 });
});

test.skipIf(Root.missing)("each user of a shared volume gets the access that its task asks for, until the volume is destroyed", async (t) => {
  const host = await VolumeHost.make(t);
  const [volumes, volume] = [await host.open(), volumeSpec({ isShared: true, disk: host.disks.MOUNT })];
  const directory = await volumes.use(volume, user(1001, "shared"));
  await volumes.use(volume, user(1002, "shared"));
  await volumes.use(volume, user(1003, "shared", true));
  const may = (command: string): number[] => [1001, 1002, 1003, 1004].filter((uid) => succeeds(uid, command, directory));
  t.deepEqual(
    [may("ls"), may("touch $(id -u)")],
    [
      [1001, 1002, 1003],
      [1001, 1002],
    ],
  );
  await volumes.destroy(volume);
  await volumes.use(volume, user(1004, "shared"));
  await volumes.use(volume, user(1001, "shared"));
  t.deepEqual(may("ls"), [1001, 1004]);
});

test.skipIf(Loops.missing)("with a file system of its own, a volume has a hard limit that follows its size and survives a reboot", async (t) => {
  const host = await VolumeHost.make(t);
  const sized = (mebibytes: number): ReturnType<typeof volumeSpec> => volumeSpec({ bytes: mebibytes * MEBIBYTE });
  let volumes = await host.open({ limits: "loop" });
  const directory = await volumes.use(sized(16), user(1001, "run"));
  const holds = (mebibytes: number): boolean => succeeds(1001, `trap 'rm big' EXIT; head -c ${mebibytes}M /dev/zero > big`, directory);
  t.true(succeeds(1001, "echo 1 > rows", directory));
  t.deepEqual([holds(15), holds(24)], [true, false]);
  await volumes.resize(sized(8));
  t.deepEqual([holds(7), holds(15)], [true, false]);

  execFileSync("umount", [directory]);
  volumes = await host.open({ limits: "off" });
  await volumes.recover([sized(8)]);
  t.deepEqual([await host.read(sized(8)), holds(15), host.problems], [{ rows: "1\n" }, false, []]);
  await volumes.resize(sized(48));
  t.deepEqual([holds(47), holds(60)], [true, false]);

  t.true(succeeds(1001, "head -c 20M /dev/zero > kept", directory));
  await volumes.resize(sized(8));
  t.regex(String(host.problems), /its files take more than the new size/);
  t.is(statSync(join(directory, "kept")).size, 20 * MEBIBYTE);
  await volumes.destroy(sized(8));
  t.deepEqual([existsSync(directory), readdirSync(join(host.work, "volumes/.state"))], [false, []]);
});

test("on a disk with project quotas, the quota follows the size and ends with the volume", async (t) => {
  const host = await VolumeHost.make(t);
  const [mounts, tools, log] = ["mountinfo", "tools", "calls"].map((name) => join(host.directory, name)) as [string, string, string];
  await writeFile(mounts, "1 0 8:1 / / rw - xfs /dev/a rw,prjquota\n");
  await mkdir(tools);
  await writeFile(join(tools, "xfs_quota"), `#!/bin/sh\necho "$3" >> ${log}\n`, { mode: 0o755 });
  const options = { limits: "auto", quotaTools: { mounts, path: tools } } as const;
  const volume = volumeSpec({ role: "eng/db", id: "a b" });
  await (await host.open(options)).create(volume);
  const [, link] = /^project -s -d 0 -p (\S+\.link\/\.) \d+$/m.exec(readFileSync(log, "utf8")) ?? [];
  t.is(statSync(link!).ino, statSync(host.pathOf(volume)).ino);
  const restarted = await host.open(options);
  await restarted.resize({ ...volume, bytes: 8 * MEBIBYTE });
  await restarted.destroy(volume);
  const limits = [...readFileSync(log, "utf8").matchAll(/bhard=(\d+)k (\d+)/g)].filter(([, , project]) => project !== String(2 ** 31 - 1));
  t.deepEqual([limits.map(([, size]) => size), new Set(limits.map(([, , project]) => project)).size], [["16384", "8192", "0"], 1]);
});
