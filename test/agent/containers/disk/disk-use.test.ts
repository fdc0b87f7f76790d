import test, { type ExecutionContext } from "ava";
import { execFileSync } from "node:child_process";
import { appendFile, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { DiskUse } from "../../../../src/agent/containers/disk/disk-use.ts";
import { describeLimitEnforcement } from "../../../../src/agent/containers/host/host-tools.ts";
import { excessOf } from "../../../../src/core/agent/statuses.ts";
import { Arrivals } from "../../../support/arrivals.ts";
import { eventually, ObservedRuns } from "../observed-runs.ts";
import { ProcessHost } from "../process-host.ts";

const MEBIBYTE = 1024 * 1024;
const RUNS = ["a", "b"].map((digit) => digit.repeat(32));

async function setUp(t: ExecutionContext, options: { measured?: string } = {}) {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-disk-"));
  for (const runId of RUNS) await mkdir(join(directory, runId, "sandbox/deep"), { recursive: true });
  const clock = new ManualClock();
  const counts = new Arrivals<readonly [runId: string, bytes: number, grownBytes: number]>();
  const runs = new Set(RUNS);
  const use = new DiskUse({
    clock,
    directory,
    intervalMs: 15_000,
    runs: () => runs,
    onCount: (...count) => counts.push(count),
    onProblem: (problem) => t.fail(String(problem)),
    ...options,
  });
  t.teardown(async () => {
    use[Symbol.dispose]();
    await rm(directory, { recursive: true });
  });
  return { directory, clock, counts, runs, use };
}

test("disk usage is measured periodically and forgotten with the run", async (t) => {
  const { directory, clock, counts, runs, use } = await setUp(t);
  await writeFile(join(directory, RUNS[1]!, "sandbox/deep/file"), Buffer.alloc(MEBIBYTE, 1));
  t.is(use.bytesOf(RUNS[1]!), undefined);
  clock.advance(15_000);
  const [, bytes] = await counts.next(([runId]) => runId === RUNS[1]);
  t.true(bytes >= MEBIBYTE && bytes < 2 * MEBIBYTE);
  t.is(use.bytesOf(RUNS[1]!), bytes);
  // Simulate the writable layer of an image.
  await mkdir(join(directory, RUNS[1]!, "written"));
  await writeFile(join(directory, RUNS[1]!, "written/file"), Buffer.alloc(MEBIBYTE, 1));
  clock.advance(15_000);
  t.true((await counts.next(([runId]) => runId === RUNS[1]))[1] >= bytes + MEBIBYTE);
  // And that of an image that it mounts.
  await mkdir(join(directory, RUNS[1]!, "written-0"));
  await writeFile(join(directory, RUNS[1]!, "written-0/file"), Buffer.alloc(MEBIBYTE, 1));
  await eventually(() => (clock.advance(15_000), use.bytesOf(RUNS[1]!)! >= bytes + 2 * MEBIBYTE), "the mounted image counts");
  runs.delete(RUNS[1]!);
  clock.advance(15_000);
  t.is(use.bytesOf(RUNS[1]!), undefined);
});

test("during a shortage, a run's growth is forgotten after five minutes", async (t) => {
  const { directory, clock, counts, runs, use } = await setUp(t);
  runs.delete(RUNS[1]!);
  use.setShortage(true);
  const growthAfter = async (ms: number): Promise<number> => {
    await appendFile(join(directory, RUNS[0]!, "sandbox/log"), Buffer.alloc(MEBIBYTE, 1));
    const before = use.bytesOf(RUNS[0]!);
    clock.advance(ms);
    await eventually(() => {
      // No scan starts after the count, so none overlaps the next write.
      if (use.bytesOf(RUNS[0]!) !== before) return true;
      use.measureNow();
      return false;
    }, "the run has been measured");
    const count = await counts.next(([, bytes]) => bytes === use.bytesOf(RUNS[0]!));
    return Math.round(count[2] / MEBIBYTE);
  };
  t.deepEqual([await growthAfter(0), await growthAfter(0), await growthAfter(300_000), await growthAfter(0)], [0, 1, 2, 1]);
});

test("a sandbox that is slow to measure does not delay the others", async (t) => {
  const { clock, counts, use } = await setUp(t);
  clock.advance(15_000);
  // The next interval passes before the first scan has produced a result.
  clock.advance(15_000);
  while (new Set(counts.all.map(([runId]) => runId)).size < RUNS.length) await counts.next();
  t.true(RUNS.every((runId) => use.bytesOf(runId) !== undefined));
});

test("a result that waited while the agent was stalled is discarded, and the run is measured again", async (t) => {
  const { directory, clock, counts, use } = await setUp(t, { measured: '"$run/sandbox/." $(: > "$run/reached")' });
  use.measureNow();
  // The stall: nothing is read until the scan has reported the first run, and that run has grown since.
  const stall = 'until [ -e "$2/reached" ]; do sleep 0.01; done; head -c 1048576 /dev/urandom > "$1/sandbox/log"';
  execFileSync("sh", ["-c", stall, "sh", ...RUNS], { cwd: directory });
  clock.advance(15_000);
  const [, bytes] = await counts.next(([runId]) => runId === RUNS[0]);
  t.true(bytes >= MEBIBYTE);
});

test("a run that exceeds its disk limit is killed, and the reason survives an agent restart", async (t) => {
  const limit = 2 * MEBIBYTE;
  await using host = await ProcessHost.make({ disk: { intervalMs: 20, isEnforced: true } });
  const greedy = host.shell("head -c 4194304 /dev/urandom > file; exec sleep 1000");
  const modest = host.shell("exec sleep 1000");
  {
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    for (const spec of [greedy, modest]) await containers.start(spec);
    await runs.until(modest.runId, "running");
    await eventually(
      async () => ((await containers.usage([greedy.runId])).get(greedy.runId)?.diskUsedBytes ?? 0n) > BigInt(limit),
      "the measured usage exceeds the limit",
    );
    t.is((await containers.inspect(greedy.runId)).kind, "running");
    containers.limitDisk(() => limit);
    t.like(await runs.until(greedy.runId, "exited"), { killed: true, diskLimit: limit });
  }
  await using next = await host.open();
  t.like(await next.inspect(greedy.runId), { kind: "exited", diskLimit: limit });
  t.is((await next.inspect(modest.runId)).kind, "running");
});

test("on a nearly full disk, only a run that keeps writing beyond its limit is killed", async (t) => {
  await using host = await ProcessHost.make({ disk: { intervalMs: 600_000, isEnforced: false } });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const [idle, entitled, filler] = [0, 1, 2].map(() => host.shell("exec sleep 1000"));
  const grow = async ({ runId, sandbox }): Promise<void> => {
    await writeFile(join(sandbox, "file"), Buffer.alloc(65 * MEBIBYTE, 1));
    await eventually(async () => {
      containers.diskUse.measureNow();
      return (await containers.inspect(runId)).kind === "exited" || (await containers.usage([runId])).get(runId)?.diskUsedBytes > 64 * MEBIBYTE;
    }, "the file has been measured");
  };
  containers.limitDisk((runId) => (runId === entitled.runId ? 100 * MEBIBYTE : undefined));
  for (const spec of [idle, entitled, filler]) await containers.start(spec).then(() => runs.until(spec.runId, "running"));
  containers.diskUse.setShortage(false);
  await grow(idle);
  containers.diskUse.setShortage(true);
  const fetcher = host.shell("exec sleep 1000");
  await mkdir(fetcher.sandbox, { recursive: true });
  await writeFile(join(fetcher.sandbox, "fetched"), Buffer.alloc(65 * MEBIBYTE, 1));
  await containers.start(fetcher).then(() => runs.until(fetcher.runId, "running"));
  await eventually(async () => {
    containers.diskUse.measureNow();
    return [entitled, filler, fetcher].every(({ runId }) => containers.diskUse.bytesOf(runId) !== undefined);
  }, "all runs have been measured");
  await grow(entitled);
  await grow(filler);
  const end = await runs.until(filler.runId, "exited");
  t.like(end, { killed: true, diskLimit: 0, filledDisk: true });
  t.regex(excessOf(end).message, /^The host's disk is nearly full/);
  for (const { runId } of [idle, entitled, fetcher]) t.is((await containers.inspect(runId)).kind, "running");
});

test("the next agent kills a run whose exceeded disk limit was recorded before a crash", async (t) => {
  await using host = await ProcessHost.make();
  const spec = host.shell("exec sleep 1000");
  {
    await using containers = await host.open();
    const runs = new ObservedRuns(containers);
    await containers.start(spec);
    await runs.until(spec.runId, "running");
  }
  await appendFile(join(host.runs, spec.runId, "ledger"), "exceeded disk 4096\n");
  await using containers = await host.open();
  t.like(await new ObservedRuns(containers).until(spec.runId, "exited"), { killed: true, diskLimit: 4096 });
});

test("an unenforced disk limit kills nothing, and a limit is reported only for a run that was killed for it", async (t) => {
  await using host = await ProcessHost.make({ disk: { intervalMs: 20, isEnforced: false } });
  await using containers = await host.open();
  const runs = new ObservedRuns(containers);
  const spec = host.spec();
  containers.limitDisk(() => 1);
  await containers.start(spec);
  await runs.until(spec.runId, "running");
  await eventually(async () => (await containers.usage([spec.runId])).get(spec.runId)?.diskUsedBytes !== undefined, "the usage has been measured");
  await host.finish(spec.runId, 3);
  t.false("diskLimit" in (await runs.until(spec.runId, "exited")));
  const other = "c".repeat(32);
  await host.leave(other, "start x 1 1", "exceeded disk 1", "exit 3 0");
  t.false("diskLimit" in (await containers.inspect(other)));
});

test("the summary of limits states which are enforced and which are only counted", (t) => {
  const disk = { intervalMs: 15_000, isEnforced: true };
  const all = ["cpu shares", "cpu limits", "memory", "soft memory limits", "processes"];
  t.is(
    describeLimitEnforcement(all, disk),
    "cpu shares, cpu limits, memory, soft memory limits, processes: enforced; disk: enforced by scanning every 15 s",
  );
  t.is(
    describeLimitEnforcement(all.slice(0, 3), { ...disk, isEnforced: false }),
    "cpu shares, cpu limits, memory: enforced; soft memory limits, processes: counted, not enforced; disk: counted, not enforced",
  );
  t.is(
    describeLimitEnforcement(undefined, undefined),
    "cpu limits: refused; cpu shares, memory, processes: counted, not enforced; disk: not counted, because du cannot be run",
  );
  const limiter = { how: "enforced by project quotas", except: "what containers write to their images" };
  const rest = "disk of what containers write to their images";
  t.true(
    describeLimitEnforcement(all, disk, limiter).endsWith(
      `; disk of sandboxes: enforced by project quotas; ${rest}: enforced by scanning every 15 s`,
    ),
  );
  t.true(describeLimitEnforcement(all, undefined, limiter).endsWith(`; ${rest}: not counted, because du cannot be run`));
});
