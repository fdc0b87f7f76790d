import test from "ava";
import { listedSet } from "../../../../src/core/copies/listing.ts";
import { existsSync, writeFileSync } from "node:fs";
import { imageOf } from "../../../../src/agent/volumes/images.ts";
import { volumePaths } from "../../../../src/agent/volumes/layout.ts";
import { VolumeRecords } from "../../../../src/agent/volumes/records.ts";
import { DATA, NEVER, SET, stateOf, transfer } from "../../../contracts/snapshot-store-contract.ts";
import { Btrfs } from "../../../support/hosts/btrfs.ts";
import { ROWS, SetHost, shell } from "./set-host.ts";

const WRITES = ["write", "writeSet", "removeSet"] as const;

/** Stops `work` for ever before its write of a record with this number. Returns false if it made fewer writes, and finished. */
async function crashAt(step: number, work: () => Promise<void>): Promise<boolean> {
  const prototype = VolumeRecords.prototype as unknown as Record<string, (...args: unknown[]) => Promise<void>>;
  const originals = Object.fromEntries(WRITES.map((name) => [name, prototype[name]!]));
  const crashed = Promise.withResolvers<boolean>();
  let count = 0;
  for (const name of WRITES) {
    prototype[name] = function (...args) {
      if (count++ < step) return originals[name]!.apply(this, args);
      crashed.resolve(true);
      return new Promise(() => {});
    };
  }
  return Promise.race([crashed.promise, work().then(() => false)]).finally(() => Object.assign(prototype, originals));
}

/** A release without sets refuses a volume whose record claims a missing image. Otherwise it uses the image or the directory. */
async function isRefusedByOldRelease({ disks }: SetHost): Promise<boolean[]> {
  const paths = SET.map((volume) => volumePaths(disks.work, volume));
  return Promise.all(paths.map(async (each) => (await new VolumeRecords(disks.work).read(each.name))!.hasImage && !existsSync(imageOf(each))));
}

for (const limits of ["off", "loop"] as const) {
  for (const call of ["create", "dissolve"] as const) {
    test.serial.skipIf(Btrfs.missing)(`disk limits ${limits}: a crash at any step of ${call} loses no file and leaves nothing behind`, async (t) => {
      const host = await SetHost.start(t, undefined, { limits });
      const calls = { create: () => host.store.create(SET, stateOf("writer"), NEVER), dissolve: () => host.store.dissolve(DATA, NEVER) };
      const outcomes = new Set<boolean>();
      for (let step = 0, hasCrashed = true; hasCrashed; step += 1) {
        await calls[call === "create" ? "dissolve" : "create"]();
        hasCrashed = await crashAt(step, calls[call]);
        const isRefused = await isRefusedByOldRelease(host);
        await (step % 2 === 0 ? host.reboot() : host.restart());
        const isSet = host.store.find(DATA) !== undefined;
        if (hasCrashed) outcomes.add(isSet);
        if (isSet) t.deepEqual(isRefused, [true, true], `step ${step}`);
        t.deepEqual(await host.files(), ROWS, `step ${step}`);
        const plain = limits === "loop" ? ["img", "img"] : [];
        const kinds = host.stateFiles().map((name) => name.split(".").slice(1).join("."));
        t.deepEqual(kinds, isSet ? ["", "btrfs"] : plain, `step ${step}`);
      }
      t.deepEqual([outcomes.size, host.disks.problems], [2, []]);
    });
  }
}

test.serial.skipIf(Btrfs.missing)("a restore that a crash interrupts leaves the previous live files, or all of the restored ones", async (t) => {
  const host = await SetHost.start(t, "writer");
  await host.store.takeSnapshot(DATA, "1-1");
  await host.disks.write(DATA, "rows", "in no snapshot");
  const begin = "mkdir work/a; btrfs subvolume snapshot snapshots/1-1/files work/a/files; mv live previous";
  await shell(begin, host.root);
  await host.reboot();
  t.deepEqual(await host.disks.read(DATA), { rows: "in no snapshot" });
  await shell(`${begin}; mv work/a/files live`, host.root);
  await host.restart();
  t.deepEqual([await host.files(), await shell("echo * work/*", host.root), host.disks.problems], [ROWS, "live snapshots work work/*", []]);
});

test.serial.skipIf(Btrfs.missing)("a snapshot that was being received at a crash does not count, and is removed", async (t) => {
  const [writer, copy] = [await SetHost.start(t, "writer"), await SetHost.start(t, "copy")];
  await writer.store.takeSnapshot(DATA, "1-1");
  const stream = `btrfs -q send ${writer.root}/snapshots/1-1/files`;
  await shell(
    `mkdir work/a work/b; ${stream} | btrfs receive work/a; ${stream} | head -c -10 | btrfs receive work/b || test -d work/b/files`,
    copy.root,
  );
  await copy.reboot();
  t.deepEqual([copy.store.find(DATA)!.snapshots, await shell("ls work", copy.root)], [[], ""]);
  await transfer(writer.store, copy.store, "1-1");
  t.deepEqual(copy.store.find(DATA)!.snapshots, ["1-1"]);
});

test.serial.skipIf(Btrfs.missing)("21.12: a set whose image is not mounted is listed as unreadable, and not as empty", async (t) => {
  const host = await SetHost.start(t, "writer");
  await host.store.takeSnapshot(DATA, "1-1");
  const volumes = await host.disks.open();
  const listed = () => listedSet(volumes.snapshots.find(DATA), { role: "db", owner: "alice" }, [], undefined);
  t.like(listed(), { isUnreadable: true });
  await volumes.recover(SET);
  t.like(listed(), { isUnreadable: undefined, snapshots: ["1-1"] });
});

test.serial.skipIf(Btrfs.missing)("21.12: a store with a damaged record of a set says that its list is incomplete", async (t) => {
  const host = await SetHost.start(t, "writer");
  t.false((await host.disks.open()).snapshots.hasUnreadableRecord);
  writeFileSync(`${host.disks.work}/volume-records/set-0a.json`, "{");
  t.true((await host.disks.open()).snapshots.hasUnreadableRecord);
});

test.serial.skipIf(Btrfs.missing)("a destroy that a crash interrupts can be repeated", async (t) => {
  const host = await SetHost.start(t, "writer");
  await host.volumes.destroy(DATA);
  t.true(await crashAt(0, () => host.volumes.destroy(SET[1]!)));
  const volumes = await host.disks.open();
  await volumes.destroy(SET[1]!);
  t.deepEqual([volumes.snapshots.list(), host.stateFiles(), await shell("ls volume-records", host.disks.work)], [[], [], ""]);
});
