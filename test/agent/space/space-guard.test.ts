import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, open, readFile, rm, stat, statfs, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { etcdDatabaseIn } from "../../../src/agent/space/allocation.ts";
import { removeReserves, SpaceGuard } from "../../../src/agent/space/space-guard.ts";
import { VolumePromises } from "../../../src/agent/space/volume-promises.ts";
import { checkFreeSpace } from "../../../src/agent/util/free-space.ts";
import type { VolumeSpec } from "../../../src/core/model/volumes/volume-spec.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";

const MIB = 1024 ** 2;
const onExt4 = test.serial.skipIf(SmallDisk.missingExt4);
const volumeOf = (id: string, mebibytes: number): VolumeSpec => ({ role: "db", id, disk: { type: "ROOT" }, bytes: mebibytes * MIB, isShared: false });

let disk: SmallDisk | undefined;
test.after.always(() => disk?.[Symbol.asyncDispose]());

async function setUp(t: ExecutionContext) {
  disk ??= await SmallDisk.mount(3_500, "ext4");
  const directory = join(disk.directory, "work");
  const database = etcdDatabaseIn(join(directory, "etcd"));
  await mkdir(dirname(database), { recursive: true });
  t.teardown(() => Promise.all([disk!.makeRoom(), rm(directory, { recursive: true })]));
  const clock = new ManualClock();
  const events: string[] = [];
  const state = { inUse: [] as VolumeSpec[], isShort: false };
  // The volume "image" stands for one with a file system of its own.
  const promises = new VolumePromises({ directoryOf: ({ id }) => (id === "image" ? "/proc" : directory), usedBytes: () => 32 * MIB });
  const guard = new SpaceGuard({
    directories: [directory, dirname(database)],
    etcdDirectory: join(directory, "etcd"),
    promised: (now) => promises.sum(state.inUse, now),
    measure: () => void events.push("measure"),
    reclaim: async () => void events.push("reclaim"),
    onCheck: (isShort) => void (state.isShort = isShort),
    clock,
    log: { info: (message) => void events.push(message), warn: (message) => void events.push(message) },
  });
  const available = async (): Promise<number> => statfs(directory).then(({ bavail, bsize }) => (bavail * bsize) / MIB);
  return {
    directory,
    database,
    events,
    state,
    available,
    unheld: async () => guard.unheldBytes((await stat(directory)).dev) / MIB,
    reserved: async () => (await stat(join(directory, "space-reserve"))).blocks / 2_048,
    check: (afterMs: number) => {
      clock.advance(afterMs);
      return guard.check();
    },
    /** Root's own blocks are taken too. */
    async fill() {
      const { bfree, bsize } = await statfs(directory);
      execFileSync("fallocate", ["--length", String(bfree * bsize - 20 * MIB), join(disk!.directory, "ballast")]);
      await disk!.fill();
    },
  };
}

onExt4("a plain volume has room after root has filled the disk, and images do not get it", async (t) => {
  const { directory, events, state, available, reserved, check, fill } = await setUp(t);
  state.inUse = [volumeOf("plain", 544), volumeOf("image", 1_024)];
  t.is(await check(0), 1_000);
  const whole = await reserved();
  t.true(whole >= 512 + 175 && whole <= 512 + 210, `${whole} MiB`);
  t.deepEqual(events, []);

  await fill();
  t.is(await check(1_000), 250);
  t.is(await available(), 0, "the writer may still be running");
  await check(250);
  await check(250);
  t.true((await available()) > 96);
  t.true(state.isShort);
  t.deepEqual(events, ["reclaim", "measure", "the disk is too full to reserve the space of its volumes and etcd", "measure"]);
  await t.throwsAsync(checkFreeSpace(directory, MIB), { code: "exhausted" });

  await disk!.makeRoom();
  state.inUse = [];
  await check(600_000);
  t.true(Math.abs((await reserved()) - whole) < 1, "a volume keeps its space while its task restarts");
  t.is(events.at(-1), "the space of the disk's volumes and etcd is reserved again");
  await check(3_600_000);
  t.is(await reserved(), 0);
  await removeReserves([directory]);
  t.false(existsSync(join(directory, "space-reserve")));
});

onExt4("etcd's database can grow on a full disk, also after it was replaced", async (t) => {
  const { database, check, fill } = await setUp(t);
  for (const content of ["first", "defragmented"]) {
    await rm(database, { force: true });
    await writeFile(database, content);
    await check(5_000);
    t.is(await readFile(database, "utf8"), content);
  }
  await fill();
  // bbolt extends its file, and then writes pages into the hole.
  await using file = await open(database, "r+");
  await file.truncate(200 * MIB);
  t.like(await file.write(Buffer.alloc(MIB, 1), 0, MIB, 199 * MIB), { bytesWritten: MIB });
  await t.notThrowsAsync(file.sync());
});

onExt4("a link in place of etcd's database is not followed", async (t) => {
  const { directory, database, events, check } = await setUp(t);
  await writeFile(join(directory, "other"), "");
  await symlink(join(directory, "other"), database);
  await check(0);
  t.is((await stat(join(directory, "other"))).blocks, 0);
  t.is(events[0], "cannot reserve disk space for volumes and etcd");
});

onExt4("6.14: the promised space that the reserve cannot hold is reported, so that images leave it free", async (t) => {
  const { state, reserved, unheld, check } = await setUp(t);
  state.inUse = [volumeOf("plain", 544)];
  await check(0);
  t.is(await unheld(), 0);
  state.inUse = [volumeOf("plain", 5_032)];
  await check(5_000);
  t.true(Math.abs((await unheld()) + (await reserved()) - 5_000) < 1);
});
