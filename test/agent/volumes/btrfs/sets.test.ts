import test, { type ExecutionContext } from "ava";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { importFiles, planImport } from "../../../../src/agent/volumes/import-files.ts";
import { isShort } from "../../../../src/core/copies/retention.ts";
import { DATA, LOG, NEVER, SET, stateOf, transfer } from "../../../contracts/snapshot-store-contract.ts";
import { MEBIBYTE } from "../../../contracts/volumes-contract.ts";
import { Btrfs } from "../../../support/hosts/btrfs.ts";
import { VolumeHost } from "../volume-host.ts";
import { ROWS, SetHost, shell } from "./set-host.ts";

const WRITER = stateOf("writer");

/** Starts a process with copies of all present mounts, as a container has them. Returns a function that ends it. */
async function holdMounts(t: ExecutionContext, script = ":"): Promise<() => Promise<unknown>> {
  const child = spawn("unshare", ["--mount", "--propagation", "private", "sh", "-ec", `${script}; echo; exec cat`]);
  const ended = once(child, "exit");
  const end = (): Promise<unknown> => (child.stdin.end(), ended);
  t.teardown(async () => void (await end()));
  await once(child.stdout, "data");
  return end;
}

test.serial.skipIf(Btrfs.missing)("owners, modes, times, links, holes and ACLs survive a conversion, a copy and the way back", async (t) => {
  const [writer, copy] = [await SetHost.start(t), await SetHost.start(t, "copy")];
  await writer.use(1_001, "run");
  // The second user gets an ACL, which is an extended attribute.
  await writer.use(1_002, "run");
  await writer.run("ln rows hard; ln -s /etc soft; mkfifo pipe; truncate -s 1G holes; mkdir d; chown 7:8 d rows; chmod 2750 d; touch -d @1000 rows");
  const LIST = "stat -c '%n %u:%g %A' . *; stat -c '%h %Y' rows; stat -c '%s %b' holes; tar -c --acls --no-recursion . | grep -a 1002";
  const before = await writer.run(LIST);
  let copiedBytes = -1;
  await writer.store.create(SET, WRITER, NEVER, (bytes) => (copiedBytes = bytes));
  t.true(copiedBytes >= 0);
  t.deepEqual([await writer.run("stat -f -c %T ."), await writer.run(LIST)], ["btrfs", before]);
  await writer.store.takeSnapshot(DATA, "1-1");
  await transfer(writer.store, copy.store, "1-1");
  await copy.store.restore(DATA, "1-1");
  await copy.store.dissolve(DATA, NEVER);
  t.is(await copy.run(LIST), before);
});

test.serial.skipIf(Btrfs.missing)("restored files change hands only if the task's user differs from the one that wrote them", async (t) => {
  const [writer, copy] = [await SetHost.start(t, "writer"), await SetHost.start(t, "copy")];
  const owners = (): Promise<string> => copy.run("stat -c %u . rows | xargs");
  // A database image starts as root, and gives its directory to its own user.
  await writer.use(0, "first");
  await writer.run("chown -R 999 .");
  await writer.store.takeSnapshot(DATA, "1-1");
  await transfer(writer.store, copy.store, "1-1");
  await copy.store.restore(DATA, "1-1");
  await copy.use(0, "second");
  t.is(await owners(), "999 999");

  await writer.run("chown -R 0 .");
  await writer.use(1_001, "third");
  await writer.store.takeSnapshot(DATA, "1-2");
  await transfer(writer.store, copy.store, "1-2", "1-1");
  for (const holder of ["fourth", "fifth"]) {
    await copy.store.restore(DATA, "1-2");
    await copy.use(2_002, holder);
    t.is(await owners(), "2002 2002");
  }
});

test.serial.skipIf(Btrfs.missing)("a volume without live files, image or journal is unusable and never empty", async (t) => {
  const host = await SetHost.start(t, "writer");
  const otherAgent = await host.disks.open({ journal: () => "second" });
  await host.store.takeSnapshot(DATA, "1-1");
  await host.store.deleteLiveFiles(DATA);
  await host.reboot();
  t.is(host.volumes.directoryOf(DATA), undefined);
  await t.throwsAsync(host.use(0, "run"), { message: /has only snapshots/ });
  await t.throwsAsync(host.store.dissolve(DATA, NEVER), { message: /has only snapshots/ });
  await t.throwsAsync(otherAgent.create(DATA), { message: /\.btrfs holds data that is not this volume's/ });
  await otherAgent.destroy(DATA);
  await host.store.restore(DATA, "1-1");
  t.deepEqual([host.volumes.directoryOf(DATA), await host.files(), host.disks.problems], [host.disks.pathOf(DATA), ROWS, []]);

  await rm(`${host.root}.btrfs`);
  await host.reboot();
  await t.throwsAsync(host.use(0, "run"), { message: /\.btrfs is missing/ });
  for (const volume of SET) await host.volumes.destroy(volume);
  t.deepEqual(host.stateFiles(), []);
});

test.serial.skipIf(Btrfs.missing)("unsuitable volumes, a wrong id and an abort are rejected, and change nothing", async (t) => {
  const host = await SetHost.start(t);
  await t.throwsAsync(host.store.create([{ ...DATA, isShared: true }], WRITER, NEVER), { code: "refused" });
  await t.throwsAsync(host.store.create([{ ...DATA, disk: host.disks.disks.MOUNT }], WRITER, NEVER), { code: "refused" });
  await t.throwsAsync(host.store.create(SET, WRITER, AbortSignal.abort()), { code: "cancelled" });
  await host.run("fallocate -l 320M large");
  const enforcing = await host.disks.open({ limits: "loop" });
  await t.throwsAsync(enforcing.snapshots.create(SET, WRITER, NEVER), { code: "exhausted", message: /far more than the size of the volumes/ });
  await host.run("rm large");
  t.deepEqual([host.stateFiles(), await host.files()], [[], ROWS]);
  await host.store.create(SET, WRITER, NEVER);
  await t.throwsAsync(host.store.create([LOG], WRITER, NEVER), { code: "conflict" });
  await t.throwsAsync(host.store.deleteSnapshot(DATA, "../live"), { code: "invalid" });
  await t.throwsAsync(host.store.dissolve(DATA, AbortSignal.abort()), { code: "cancelled" });
  t.deepEqual([host.store.list().length, await host.files(), host.disks.problems], [1, ROWS, []]);
});

test.serial.skipIf(Btrfs.missing)("the image is on the first volume's disk, and grows and shrinks with the volumes", async (t) => {
  const disks = await VolumeHost.make(t);
  const [volumes, first] = [await disks.open(), { ...DATA, disk: disks.disks.PATH }];
  await volumes.snapshots.create([first, LOG], WRITER, NEVER);
  await disks.write(LOG, "rows", "1");
  const sizes = async (): Promise<number[]> => [
    Number(await shell("stat -c %s volumes/.state/*.btrfs", first.disk.root)) / MEBIBYTE,
    (await volumes.snapshots.space(DATA)).totalBytes / MEBIBYTE,
  ];
  t.deepEqual(await sizes(), [384, 384]);
  await volumes.resize({ ...LOG, bytes: 112 * MEBIBYTE });
  t.deepEqual(await sizes(), [768, 768]);
  await volumes.resize({ ...LOG, bytes: 48 * MEBIBYTE });
  t.deepEqual([await sizes(), await disks.read(LOG), disks.problems], [[512, 512], { rows: "1" }, []]);
});

test.serial.skipIf(Btrfs.missing)("a project quota ends with the conversion, and returns with the plain volume", async (t) => {
  const disks = await VolumeHost.make(t);
  const [mounts, log] = [join(disks.directory, "mountinfo"), join(disks.directory, "calls")];
  await writeFile(mounts, "1 0 8:1 / / rw - xfs /dev/a rw,prjquota\n");
  await writeFile(join(disks.directory, "xfs_quota"), `#!/bin/sh\necho "$3" >> ${log}\n`, { mode: 0o755 });
  const volumes = await disks.open({ limits: "auto", quotaTools: { mounts, path: disks.directory } });
  await volumes.snapshots.create([DATA], WRITER, NEVER);
  await volumes.resize({ ...DATA, bytes: 32 * MEBIBYTE });
  await volumes.snapshots.dissolve(DATA, NEVER);
  const limits = [...(await readFile(log, "utf8")).matchAll(/bhard=(\d+)k/g)].map(([, size]) => size);
  t.deepEqual(limits.slice(-3), ["16384", "0", "32768"]);
});

test.serial.skipIf(Btrfs.missing)("a task's own subvolume fails a snapshot, but blocks neither a restore nor a destroy", async (t) => {
  const host = await SetHost.start(t, "writer");
  const NEST = "mkdir d; btrfs subvolume create d/a; btrfs subvolume create d/a/b; btrfs property set d/a ro true";
  await host.store.takeSnapshot(DATA, "1-1");
  await host.run(NEST);
  await t.throwsAsync(host.store.takeSnapshot(DATA, "1-2"), { code: "refused", message: /has created a Btrfs subvolume/ });
  await host.store.restore(DATA, "1-1");
  await host.run(NEST);
  await host.volumes.destroy(DATA);
  await host.store.takeSnapshot(LOG, "1-3");
  t.deepEqual([host.store.find(LOG)!.snapshots.toSorted(), host.disks.problems], [["1-1", "1-3"], []]);
});

test.serial.skipIf(Btrfs.missing)("mounts in other namespaces get no second loop device, and do not outlast a destroy", async (t) => {
  const host = await SetHost.start(t, "writer");
  await host.store.takeSnapshot(DATA, "1-1");
  const target = join(host.disks.directory, "reader");
  await mkdir(target);
  await holdMounts(t);
  const endReader = await holdMounts(t, `mount --bind ${host.store.directoriesOf(DATA, "1-1")[0]} ${target}`);
  await host.reboot();
  t.deepEqual([await host.files(), (await host.loopDevices()).length], [ROWS, 1]);
  await host.store.deleteSnapshot(DATA, "1-1");
  for (const volume of SET) await host.volumes.destroy(volume);
  t.deepEqual([host.stateFiles(), host.disks.problems], [[], []]);
  await endReader();
  // The kernel releases the device in the background.
  await t.notThrowsAsync(shell(`while losetup -n -O BACK-FILE | grep -q ${host.disks.directory}; do sleep 0.1; done`));
});

test.serial.skipIf(Btrfs.missing)("a full set can drop its snapshots although a receiver has stalled, and has room again", async (t) => {
  const host = await SetHost.start(t, "writer");
  await host.run("head -c 64M /dev/zero > old");
  await host.store.takeSnapshot(DATA, "1-1");
  const stream = host.store.send(DATA, "1-1", undefined, NEVER);
  await stream.next();
  await host.run("rm old; ! cat /dev/zero > new; sync -f .");
  t.true((await host.store.space(DATA)).freeBytes < 4 * MEBIBYTE);
  await host.store.saveState(DATA, stateOf("writer", 2));
  await host.store.deleteSnapshot(DATA, "1-1");
  t.true((await host.store.space(DATA)).freeBytes > 60 * MEBIBYTE);
  await t.throwsAsync(Array.fromAsync(stream), { message: /the snapshot 1-1 was deleted/ });
});

test.serial.skipIf(Btrfs.missing)("a receive ends at an abort although its source has stalled, and when the set is full", async (t) => {
  const [writer, copy] = [await SetHost.start(t, "writer"), await SetHost.start(t, "copy")];
  await writer.run("head -c 150M /dev/zero > large");
  await writer.store.takeSnapshot(DATA, "1-1");
  const controller = new AbortController();
  async function* stalled(): AsyncGenerator<Uint8Array> {
    yield Buffer.from("btrfs");
    controller.abort();
    await new Promise(() => {});
  }
  await t.throwsAsync(copy.store.receive(DATA, "1-1", stalled(), controller.signal), { code: "cancelled" });
  await shell("fallocate -l 214M ballast", copy.root);
  await t.throwsAsync(copy.store.receive(DATA, "1-1", writer.store.send(DATA, "1-1", undefined, NEVER), NEVER), { code: "exhausted" });
  t.deepEqual([copy.store.find(DATA)!.snapshots, await shell("ls work", copy.root), copy.disks.problems], [[], "", []]);
  // The sender has ended too.
  await t.notThrowsAsync(shell(`until btrfs subvolume delete snapshots/1-1/files; do sleep 0.1; done`, writer.root));
});

test.serial.skipIf(Btrfs.missing)("after the host's disk was full, the next task finds the synced files and can write", async (t) => {
  const disks = await VolumeHost.make(t);
  await shell(`mount -t tmpfs -o size=64m tmpfs ${disks.work}`);
  const host = await new SetHost(disks).fill("writer");
  await host.use(0, "first");
  await shell("! cat /dev/zero > ballast", disks.work);
  t.is((await host.store.space(DATA)).freeBytes, 0);
  await host.run("for i in $(seq 2000); do echo > $i; done; ! btrfs filesystem sync .");
  await t.throwsAsync(host.store.takeSnapshot(DATA, "1-1"), { message: /became read-only after a failed write/ });
  t.false(await host.store.needsRemount(DATA));
  await rm(join(disks.work, "ballast"));
  t.true(await host.store.needsRemount(DATA));
  await host.use(0, "second");
  t.false(await host.store.needsRemount(DATA));
  t.is(await host.run("echo more >> rows; sync rows; cat rows"), "datamore");
  await host.store.takeSnapshot(DATA, "1-1");
});

test.serial.skipIf(Btrfs.missing)("on a host's disk that is smaller than the image, a set is short only when that disk is nearly full", async (t) => {
  const disks = await VolumeHost.make(t);
  await shell(`mount -t tmpfs -o size=200m tmpfs ${disks.work}`);
  const [{ snapshots: store }, large] = [await disks.open(), { ...DATA, bytes: 2_048 * MEBIBYTE }];
  await store.create([large], WRITER, NEVER);
  t.false(isShort(await store.space(large)));
  await shell("head -c 150M /dev/zero > rows", disks.pathOf(large));
  await store.takeSnapshot(large, "1-1");
  await rm(disks.pathOf(large, "rows"));
  t.true(isShort(await store.space(large)));
  await store.deleteSnapshot(large, "1-1");
  t.false(isShort(await store.space(large)));
});

test.serial.skipIf(Btrfs.missing)("an image that turned read-only gives a last snapshot once no task uses it", async (t) => {
  const disks = await VolumeHost.make(t);
  await shell(`mount -t tmpfs -o size=64m tmpfs ${disks.work}`);
  const host = await new SetHost(disks).fill("writer");
  await shell("! cat /dev/zero > ballast", disks.work);
  await host.run("for i in $(seq 2000); do echo > $i; done; ! btrfs filesystem sync .");
  await rm(join(disks.work, "ballast"));
  await t.throwsAsync(host.store.takeSnapshot(DATA, "1-1"), { message: /became read-only/ });
  await host.store.takeSnapshot(DATA, "1-1", true);
  t.is(await readFile(join(host.store.directoriesOf(DATA, "1-1")[0]!, "rows"), "utf8"), "data");
});

test.serial.skipIf(Btrfs.missing)("files that share their blocks are copied, also in a difference", async (t) => {
  const [writer, copy] = [await SetHost.start(t, "writer"), await SetHost.start(t, "copy")];
  await writer.run("head -c 1M /dev/urandom > a; cp --reflink=always a b");
  await writer.store.takeSnapshot(DATA, "1-1");
  await copy.store.receive(DATA, "1-1", writer.store.send(DATA, "1-1", undefined, NEVER), NEVER);
  await writer.run("cp --reflink=always a c; head -c 1M /dev/urandom > d; cp --reflink=always d e");
  await writer.store.takeSnapshot(DATA, "1-2");
  await copy.store.receive(DATA, "1-2", writer.store.send(DATA, "1-2", "1-1", NEVER), NEVER);
  t.is(await shell("sha256sum *", copy.store.directoriesOf(DATA, "1-2")[0]), await writer.run("sha256sum *"));
});

test.serial.skipIf(Btrfs.missing)("files can be imported into a set from the image of a host that is gone", async (t) => {
  const [gone, host] = [await SetHost.start(t, "writer"), await SetHost.start(t, "writer")];
  await gone.disks.write(DATA, "rows", "imported");
  const [image, old] = [`${gone.root}.btrfs`, join(host.disks.directory, "old")];
  await shell(`umount ${gone.root} ${SET.map((volume) => gone.disks.pathOf(volume)).join(" ")}; mkdir ${old}; mount -o loop ${image} ${old}`);
  await host.use(1_001, "first");
  await importFiles((await planImport(host.disks.work, DATA, join(old, "live/0")))!, join(host.disks.directory, "saved"));
  await host.use(1_001, "second");
  t.deepEqual([await host.disks.read(DATA), (await stat(host.disks.pathOf(DATA, "rows"))).uid], [{ rows: "imported" }, 1_001]);
  await host.store.deleteLiveFiles(DATA);
  await t.throwsAsync(planImport(host.disks.work, DATA, join(old, "live/0")), { message: /is not mounted/ });
});

test.serial.skipIf(Btrfs.missing)("missing programs are an obstacle until they are installed", async (t) => {
  const { directory } = await VolumeHost.make(t);
  const script = join(directory, "obstacle.mjs");
  await writeFile(
    script,
    `import { HostVolumes } from ${JSON.stringify(import.meta.resolve("../../../../src/agent/volumes/host-volumes.ts"))};
    const { snapshots } = await HostVolumes.open({ workDirectory: "${directory}" });
    const path = process.env.PATH;
    for (process.env.PATH of ["", path]) console.log(await snapshots.obstacle());`,
  );
  // A system-wide mkfs.btrfs is moved out of the system's directories, in a mount namespace.
  const HIDE = `mkdir bin; for each in /usr/sbin /usr/local/sbin; do [ ! -e $each/mkfs.btrfs ] || { cp $each/mkfs.btrfs bin; mount --bind /dev/null $each/mkfs.btrfs; }; done`;
  const output = await shell(`PATH=$PWD/bin:$PATH unshare --mount sh -ec '${HIDE}; ${process.execPath} ${script}'`, directory);
  t.regex(output, /Install the package btrfs-progs.*\nundefined$/);
});

test.serial.skipIf(Btrfs.missing)("21.3: the state of a round takes effect although its record cannot be written, and is stored later", async (t) => {
  const host = await SetHost.start(t, "writer", { onProblem: () => {} });
  await shell("mv volume-records away; touch volume-records", host.disks.work);
  await t.throwsAsync(host.store.saveState(DATA, stateOf("writer", 2)));
  await host.store.saveStateIfPossible(DATA, { ...WRITER, lastRound: 1 });
  t.deepEqual(host.store.find(DATA).state, { ...WRITER, lastRound: 1 });
  await shell("rm volume-records; mv away volume-records", host.disks.work);
  await host.store.saveStateIfPossible(DATA, { ...WRITER, lastRound: 2 });
  await host.restart();
  t.like(host.store.find(DATA).state, { lastRound: 2 });
});
