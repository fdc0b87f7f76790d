/** Measures what a copy costs the application: its rate on a volume with snapshots, divided by its rate on a plain volume. */
import { existsSync } from "node:fs";
import { chmod, mkdtemp, open, readFile, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { HostVolumes } from "../../src/agent/volumes/host-volumes.ts";
import { unmountBelow } from "../../src/cli/dev/unmount-below.ts";
import type { SnapshotStore } from "../../src/core/interfaces/snapshot-store.ts";
import { snapshotId, type SnapshotId } from "../../src/core/model/volumes/copy-tasks.ts";
import type { VolumeSpec } from "../../src/core/model/volumes/volume-spec.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../src/util/programs/run-program.ts";
import { Btrfs } from "../../test/support/hosts/btrfs.ts";
import { LocalPostgres } from "../../test/support/hosts/local-postgres.ts";
import type { Benchmark, Line } from "./kit/benchmark.ts";
import { percentile } from "./kit/samples.ts";

/** Returns the transactions per second. */
type Measure = (seconds: number) => Promise<number>;
type Workload = (directory: string, stack: AsyncDisposableStack, isQuick: boolean) => Promise<Measure>;
type Kind = "plain" | "copied";

interface Disk {
  readonly fileSystem: string;
  /** The kernel's I/O statistics for the whole disk. Undefined if the file system has no block device. */
  readonly statFile: string | undefined;
}

/** The counts are for one transaction, and include what other programs write to the same disk. */
interface Run {
  readonly rate: number;
  readonly flushes: number;
  readonly kibibytes: number;
}

const PAIRS = 5;
const SECONDS = 15;
const QUICK_SECONDS = 2;
/**
 * The first write to each block of an image also changes the metadata of the host's file system. The log of Btrfs needs about this many
 * commits to pass through its 256 MiB once, and reuses those blocks afterwards.
 */
const WARM_UP_TRANSACTIONS = 10_000;
const CLIENTS = 4;
const PAGE = Buffer.alloc(8_192, 1);
const PAGES = 2_048;
const NEVER = new AbortController().signal;

const fsyncs: Workload = async (directory, stack) => {
  await writeFile(join(directory, "log"), Buffer.alloc(PAGES * PAGE.length), { flush: true });
  const file = stack.use(await open(join(directory, "log"), "r+"));
  return async (seconds) => {
    let count = 0;
    for (const end = performance.now() + seconds * 1_000; performance.now() < end; count += 1) {
      await file.write(PAGE, 0, PAGE.length, (count % PAGES) * PAGE.length);
      await file.datasync();
    }
    return count / seconds;
  };
};

const pgbench: Workload = async (directory, stack, isQuick) => {
  const server = stack.use(await LocalPostgres.start(directory));
  await server.run(`pgbench -i -q -s ${isQuick ? 1 : 10}; psql -c checkpoint; sync -f .`);
  return async (seconds) => Number(/^tps = ([\d.]+)/m.exec(await server.run(`pgbench -n -c ${CLIENTS} -T ${seconds}`))![1]);
};

export const copies: Benchmark = async ({ isQuick = false, rounds: pairs = isQuick ? 1 : PAIRS, progress }) => {
  if (Btrfs.missing !== undefined) throw new Error(`it needs ${Btrfs.missing}`);
  const seconds = isQuick ? QUICK_SECONDS : SECONDS;
  const disk = await findDisk(tmpdir());
  const report: Record<string, unknown> = {};
  const lines: Line[] = [];
  for (const [name, workload] of Object.entries({ fsync: fsyncs, ...(LocalPostgres.missing === undefined && { pgbench }) })) {
    await using stack = new AsyncDisposableStack();
    const { plain, copied, round } = await openVolumes(stack);
    const [onPlain, onCopied] = [await workload(plain, stack, isQuick), await workload(copied, stack, isQuick)];
    if (!isQuick) for (const measure of [onPlain, onCopied]) await warmUp(measure);
    await round();
    const runs: Record<Kind, Run>[] = [];
    for (let pair = 1; pair <= pairs; pair += 1) {
      runs.push({
        plain: await countWrites(disk, seconds, onPlain),
        copied: await countWrites(disk, seconds, async () => (await Promise.all([onCopied(seconds), round()]))[0]),
      });
      progress(`${name}: ${pair} of ${pairs} pairs`);
    }
    const rates = runs.map((each) => ({ plain: each.plain.rate, copied: each.copied.rate }));
    const ratios = rates.map((each) => each.copied / each.plain);
    const [least, median, most] = [0, 0.5, 1].map((share) => percentile(ratios, share).toFixed(2));
    report[`copies_${name}`] = { ratio: Number(median), rates, runs };
    lines.push(
      { name: `copies: ${name}, copied ÷ plain volume`, value: `${median} (${least} to ${most})`, samples: pairs },
      { name: "  transactions a second", value: mediansOf(runs, "rate", 0) },
    );
    if (disk.statFile === undefined) continue;
    lines.push(
      { name: "  disk flushes for a transaction", value: mediansOf(runs, "flushes", 1) },
      { name: "  KiB written for a transaction", value: mediansOf(runs, "kibibytes", 0) },
    );
  }
  const conditions = [
    `copies: pairs of ${seconds} s in ${tmpdir()}, on ${disk.fileSystem}, ${isQuick ? "without a warm-up" : `after ${WARM_UP_TRANSACTIONS} transactions on each volume`}`,
    "copies: a round begins with each run on the copied volume, and its stream is discarded",
    `copies: fsync overwrites and syncs 8 KiB at a time; pgbench ${LocalPostgres.missing === undefined ? `has ${CLIENTS} clients` : `needs ${LocalPostgres.missing}`}`,
  ];
  return { report, lines, conditions };
};

async function warmUp(measure: Measure): Promise<void> {
  let transactions = 0;
  while (transactions < WARM_UP_TRANSACTIONS) transactions += await measure(1);
}

function mediansOf(runs: readonly Record<Kind, Run>[], figure: keyof Run, digits: number): string {
  const valuesOf = (kind: Kind): number[] => runs.map((each) => each[kind][figure]);
  return [valuesOf("copied"), valuesOf("plain")].map((values) => percentile(values, 0.5).toFixed(digits)).join(" and ");
}

/** The ratios depend on the file system below the image, and on whether that has a journal. */
async function findDisk(directory: string): Promise<Disk> {
  const args = ["--noheadings", "--nofsroot", "--output", "FSTYPE,SOURCE", "--target", directory];
  const { stdout } = await runProgram("findmnt", args, { timeoutMs: TOOL_TIMEOUT_MS });
  const [type = "", source = ""] = stdout.trim().split("\n").at(-1)!.split(/\s+/);
  const name = basename(await realpath(source).catch(() => source));
  const device = await realpath(join("/sys/class/block", name)).catch(() => undefined);
  if (device === undefined) return { fileSystem: type, statFile: undefined };
  const journal = await readFile(join("/sys/fs/ext4", name, "journal_task"), "utf8").catch(() => undefined);
  return {
    fileSystem: journal === undefined ? type : `${type} ${journal.includes("none") ? "without" : "with"} a journal`,
    // The kernel counts no flushes for a partition.
    statFile: join(existsSync(join(device, "partition")) ? dirname(device) : device, "stat"),
  };
}

async function countWrites({ statFile }: Disk, seconds: number, measure: Measure): Promise<Run> {
  const read = async (): Promise<{ sectors: number; flushes: number }> => {
    const fields = statFile === undefined ? [] : (await readFile(statFile, "utf8")).trim().split(/\s+/).map(Number);
    return { sectors: fields[6] ?? 0, flushes: fields[15] ?? 0 };
  };
  const [before, rate, after] = [await read(), await measure(seconds), await read()];
  const transactions = rate * seconds;
  return { rate, flushes: (after.flushes - before.flushes) / transactions, kibibytes: (after.sectors - before.sectors) / 2 / transactions };
}

/** Returns the directories of two volumes, and a function that does the writer's part of one round. */
async function openVolumes(stack: AsyncDisposableStack): Promise<{ plain: string; copied: string; round: () => Promise<void> }> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-copies-"));
  stack.defer(async () => {
    unmountBelow(directory);
    await rm(directory, { recursive: true, force: true });
  });
  await chmod(directory, 0o755);
  const volumes = await HostVolumes.open({
    workDirectory: directory,
    journal: () => "bench",
    limits: "off",
    spareBytes: 0,
    onProblem: console.error,
  });
  const specOf = (id: string): VolumeSpec => ({ role: "bench", id, disk: { type: "ROOT" }, bytes: 4 * 1024 ** 3, isShared: false });
  const use = (id: string): Promise<string> =>
    volumes.use(specOf(id), { uid: LocalPostgres.uid, gid: LocalPostgres.uid, holder: id, isReadOnly: false });
  await volumes.snapshots.create([specOf("copied")], { lineage: "bench", generation: 1, role: "writer" }, NEVER);
  return { plain: await use("plain"), copied: await use("copied"), round: rounds(volumes.snapshots, specOf("copied")) };
}

function rounds(store: SnapshotStore, set: VolumeSpec): () => Promise<void> {
  let parent: SnapshotId | undefined;
  return async () => {
    const id = snapshotId(1, Date.now());
    await store.space(set);
    await store.takeSnapshot(set, id);
    for await (const chunk of store.send(set, id, parent, NEVER)) void chunk;
    if (parent !== undefined) await store.deleteSnapshot(set, parent);
    parent = id;
  };
}
