/** The room that a set has, with real Btrfs (21.11). */
import test, { type ExecutionContext } from "ava";
import { randomBytes } from "node:crypto";
import { statSync } from "node:fs";
import { open, rm } from "node:fs/promises";
import { join } from "node:path";
import { isShort } from "../../../../src/core/copies/retention.ts";
import { seededRandom } from "../../../../src/util/base/random.ts";
import { DATA, LOG, NEVER, stateOf, transfer } from "../../../contracts/snapshot-store-contract.ts";
import { MEBIBYTE } from "../../../contracts/volumes-contract.ts";
import { Btrfs } from "../../../support/hosts/btrfs.ts";
import { VolumeHost } from "../volume-host.ts";
import { SetHost, shell } from "./set-host.ts";

/** The largest pages of SQLite. Smaller ones waste the same space, and take longer. */
const PAGE_BYTES = 65_536;
/** Those of the two volumes of a `SetHost`. */
const RESERVED_MIB = 320;

/** A host with a journaled disk of its own. */
async function smallDisk(t: ExecutionContext, mebibytes: number): Promise<SetHost> {
  const disks = await VolumeHost.make(t);
  await shell(`truncate -s ${mebibytes}M disk; mkfs.ext4 -q -b 4096 -m 0 -N 1024 -J size=4 disk; mount -o loop disk ${disks.work}`, disks.directory);
  return new SetHost(disks);
}

function fillDisk({ disks }: SetHost): Promise<string> {
  return shell("! fallocate -l 1G ballast; ! cat /dev/zero >> rest", disks.work);
}

function allocatedMebibytes({ root }: SetHost): number {
  return Math.floor((statSync(`${root}.btrfs`).blocks * 512) / MEBIBYTE);
}

/** Overwrites nine of ten pages, in random order. */
async function overwrite(path: string, seed: number): Promise<void> {
  await using file = await open(path, "r+");
  const [random, page] = [seededRandom(seed), randomBytes(PAGE_BYTES)];
  const pages = Array.from({ length: statSync(path).size / PAGE_BYTES }, (_, index) => ({ index, order: random.uniform() }));
  for (const { index } of pages.filter(({ order }) => order < 0.9).sort((a, b) => a.order - b.order)) {
    page.writeUInt32LE(index);
    await file.write(page, 0, PAGE_BYTES, index * PAGE_BYTES);
  }
  await file.datasync();
}

test.serial.skipIf(Btrfs.missing)("a writer and its copy continue with their rounds while other files fill both disks", async (t) => {
  const [writer, copy] = [await (await smallDisk(t, 410)).fill("writer"), await (await smallDisk(t, 410)).fill("copy")];
  for (const host of [writer, copy]) await fillDisk(host);
  for (const [id, parent] of [["1-1"], ["1-2", "1-1"]]) {
    await writer.run("dd if=/dev/urandom of=pages bs=8k count=100 oflag=dsync conv=notrunc; head -c 20M /dev/zero >> grown; sync grown");
    for (const host of [writer, copy]) {
      t.false(isShort(await host.store.space(DATA)));
      await host.store.saveState(DATA, { ...host.store.find(DATA)!.state, lastRound: id });
      await fillDisk(host);
    }
    await writer.store.takeSnapshot(DATA, id);
    await transfer(writer.store, copy.store, id, parent);
  }
  t.is(await shell("cksum *", copy.store.directoriesOf(DATA, "1-2")[0]), await writer.run("cksum *"));
  t.regex(await writer.run("! cat /dev/zero 2>&1 > endless; rm endless; sync -f .; touch writable"), /No space left/);
  await copy.reboot();
  t.deepEqual([copy.store.find(DATA)!.state.lastRound, writer.disks.problems, copy.disks.problems], ["1-2", [], []]);
});

test.serial.skipIf(Btrfs.missing)("an image stays sparse while its host lacks the room, and is allocated when that returns", async (t) => {
  const host = await smallDisk(t, 440);
  await shell("fallocate -l 150M ballast", host.disks.work);
  await host.fill("writer");
  const options = (): Promise<string> => shell(`findmnt -n -o OPTIONS ${host.root}`);
  const lacksReservation = () => host.volumes.snapshots.setOf(DATA).image.space.lacksReservation;
  t.deepEqual([allocatedMebibytes(host) < 32, lacksReservation()], [true, true]);
  t.regex(await options(), /discard=async/);
  // The longest link that ext4 holds does not fit into a node of 4 KiB.
  await host.run(`ln -s ${"x".repeat(4_095)} link`);
  await rm(join(host.disks.work, "ballast"));
  await host.store.space(DATA);
  t.deepEqual([allocatedMebibytes(host), lacksReservation()], [RESERVED_MIB, false]);
  t.notRegex(await options(), /\bdiscard/);
  t.regex(await options(), /nosuid,nodev,noatime,.*nodatacow/);
  await host.reboot();
  t.notRegex(await options(), /\bdiscard/);
  await host.volumes.resize({ ...LOG, bytes: 24 * MEBIBYTE });
  t.is(allocatedMebibytes(host), RESERVED_MIB + 16);

  // The way back needs room for the files beside the image.
  await host.run("head -c 80M /dev/zero > large");
  await host.store.dissolve(DATA, NEVER);
  t.deepEqual([await host.run("stat -c %s large"), host.disks.problems], [String(80 * MEBIBYTE), []]);
});

test.serial.skipIf(Btrfs.missing)("a set that grows takes a large write without a check, and returns the space of deleted files", async (t) => {
  const host = await SetHost.start(t, "writer");
  await t.throwsAsync(host.run("fallocate -l 500M large"), { message: /No space left/ });
  t.deepEqual([host.volumes.isLimited(DATA), host.store.growingBytes(DATA)], [true, undefined]);
  await host.store.allowGrowth(DATA);
  await host.run("fallocate -l 4G large; sync -f .");
  await host.reboot();
  await host.store.space(DATA);
  t.false(host.volumes.isLimited(DATA));
  t.true(allocatedMebibytes(host) > 5_120);
  await host.run("rm large; btrfs filesystem sync .");
  await host.store.space(DATA);
  t.true(allocatedMebibytes(host) < 2_048);

  await host.volumes.resize({ ...LOG, bytes: 48 * MEBIBYTE });
  t.deepEqual([host.volumes.isLimited(DATA), (await host.store.space(DATA)).totalBytes / MEBIBYTE, host.disks.problems], [true, 512, []]);
});

test.serial.skipIf(Btrfs.missing)("a host with hard limits gives a writer only its reservation", async (t) => {
  const host = await SetHost.start(t, "writer", { limits: "loop" });
  await host.store.allowGrowth(DATA);
  t.deepEqual([host.volumes.isLimited(DATA), (await host.store.space(DATA)).totalBytes / MEBIBYTE], [true, RESERVED_MIB]);
});

test.serial.skipIf(Btrfs.missing)("files that have outgrown their volume get a copy, and go on growing on both hosts", async (t) => {
  const [writer, copy] = [await SetHost.start(t), await SetHost.start(t, "copy")];
  await writer.run("head -c 40M /dev/urandom > large");
  await writer.store.create([DATA, LOG], stateOf("writer"), NEVER);
  await writer.run("fallocate -l 1G more");
  await writer.store.takeSnapshot(DATA, "1-1");
  await writer.store.space(DATA);
  await copy.store.matchSource(DATA, writer.store.growingBytes(DATA));
  await transfer(writer.store, copy.store, "1-1");
  t.true((await copy.store.space(DATA)).budgetBytes > 2_048 * MEBIBYTE);
  // The source has deleted its files, which only the copy's history still has.
  await copy.store.matchSource(DATA, MEBIBYTE);
  t.true((await copy.store.space(DATA)).budgetBytes > 2_048 * MEBIBYTE);
  await copy.store.restore(DATA, "1-1");
  await copy.run("fallocate -l 1G after-the-move");
  t.deepEqual([await copy.run("cksum large"), writer.disks.problems, copy.disks.problems], [await writer.run("cksum large"), [], []]);
});

test.serial.skipIf(Btrfs.missing)("a volume that is nine tenths full and overwritten at random is copied, also completely, and moved", async (t) => {
  // In smaller volumes, the constant part of the reservation hides the need for more.
  const volume = { ...DATA, bytes: 320 * MEBIBYTE };
  const disks = [await VolumeHost.make(t), await VolumeHost.make(t)];
  const [writer, copy] = [(await disks[0].open()).snapshots, (await disks[1].open()).snapshots];
  await writer.create([volume], stateOf("writer"), NEVER);
  await copy.create([volume], stateOf("copy"), NEVER);
  await shell("head -c 288M /dev/zero > pages; sync pages", disks[0].pathOf(volume));
  let last: string | undefined;
  async function round(id: string, parent: string | undefined): Promise<void> {
    t.false(isShort(await writer.space(volume)), `the writer has room for ${id}`);
    await writer.takeSnapshot(volume, id);
    await copy.receive(volume, id, writer.send(volume, id, parent, NEVER), NEVER);
    if (last !== undefined) for (const store of [writer, copy]) await store.deleteSnapshot(volume, last);
    await copy.space(volume);
    last = id;
  }
  await round("1-1", undefined);
  await overwrite(disks[0].pathOf(volume, "pages"), 1);
  await round("1-2", "1-1");
  await overwrite(disks[0].pathOf(volume, "pages"), 2);
  await round("1-3", undefined);
  await copy.restore(volume, "1-3");
  await t.notThrowsAsync(shell(`cmp ${disks.map((each) => each.pathOf(volume, "pages")).join(" ")}`));
  t.deepEqual([disks[0].problems, disks[1].problems], [[], []]);
});
