/** Measures what a copy costs the application: its rate on a volume with snapshots, divided by its rate on a plain volume. */
import { chmod, mkdtemp, open, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HostVolumes } from "../../src/agent/volumes/host-volumes.ts";
import { unmountBelow } from "../../src/cli/dev/unmount-below.ts";
import type { SnapshotStore } from "../../src/core/interfaces/snapshot-store.ts";
import { snapshotId, type SnapshotId } from "../../src/core/model/copy-tasks.ts";
import type { VolumeSpec } from "../../src/core/model/volume-spec.ts";
import { Btrfs } from "../../test/support/btrfs.ts";
import { LocalPostgres } from "../../test/support/local-postgres.ts";
import type { Benchmark, Line } from "./benchmark.ts";
import { percentile } from "./samples.ts";

/** Returns the transactions per second. */
type Measure = (seconds: number) => Promise<number>;
type Workload = (directory: string, stack: AsyncDisposableStack, isQuick: boolean) => Promise<Measure>;

const PAIRS = 5;
const SECONDS = 15;
const QUICK_SECONDS = 2;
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
  const report: Record<string, unknown> = {};
  const lines: Line[] = [];
  for (const [name, workload] of Object.entries({ fsync: fsyncs, ...(LocalPostgres.missing === undefined && { pgbench }) })) {
    await using stack = new AsyncDisposableStack();
    const { plain, copied, round } = await openVolumes(stack);
    const [onPlain, onCopied] = [await workload(plain, stack, isQuick), await workload(copied, stack, isQuick)];
    await round();
    const rates: { plain: number; copied: number }[] = [];
    for (let pair = 1; pair <= pairs; pair += 1) {
      rates.push({ plain: await onPlain(seconds), copied: (await Promise.all([onCopied(seconds), round()]))[0] });
      progress(`${name}: ${pair} of ${pairs} pairs`);
    }
    const ratios = rates.map((each) => each.copied / each.plain);
    const [least, median, most] = [0, 0.5, 1].map((share) => percentile(ratios, share).toFixed(2));
    const rateOf = (kind: "plain" | "copied"): string =>
      percentile(
        rates.map((each) => each[kind]),
        0.5,
      ).toFixed(0);
    report[`copies_${name}`] = { ratio: Number(median), rates };
    lines.push(
      { name: `copies: ${name}, copied ÷ plain volume`, value: `${median} (${least} to ${most})`, samples: pairs },
      { name: "  transactions a second", value: `${rateOf("copied")} and ${rateOf("plain")}` },
    );
  }
  const conditions = [
    `copies: pairs of ${seconds} s in ${tmpdir()}. A round begins with each run on the copied volume, and its stream is discarded`,
    `copies: fsync overwrites and syncs 8 KiB at a time; pgbench ${LocalPostgres.missing === undefined ? `has ${CLIENTS} clients` : `needs ${LocalPostgres.missing}`}`,
  ];
  return { report, lines, conditions };
};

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
