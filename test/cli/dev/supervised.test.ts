import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Supervised } from "../../../src/cli/dev/supervised.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Arrivals } from "../../support/arrivals.ts";

test("what dies is started again, later each time it does not live long, and not after a stop", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-supervised-"));
  const clock = new ManualClock();
  const starts = new Arrivals<number>();
  const ends = new Arrivals<{ how: string; restartMs: number }>();
  const child = new Supervised({
    name: "child",
    command: [process.execPath, "-e", "console.log('up ' + process.pid); setInterval(() => {}, 1e6)"],
    env: process.env,
    logFile: join(directory, "log"),
    clock,
    onStart: (pid) => starts.push(pid),
    onEnd: (how, restartMs) => ends.push({ how, restartMs }),
  });
  const log = (): Promise<string> => readFile(join(directory, "log"), "utf8");
  const nextRunning = async (): Promise<number> => {
    const pid = await starts.next();
    await eventually("the child's output", async () => (await log()).includes(`up ${pid}\n`));
    return pid;
  };
  t.teardown(() => child.stop(5_000));
  child.start();
  const firstPid = await nextRunning();
  process.kill(firstPid, "SIGTERM");
  t.deepEqual(await ends.next(), { how: "was ended by SIGTERM", restartMs: 1_000 });
  t.is(child.pid, undefined);
  clock.advance(999);
  t.is(starts.all.length, 1);
  clock.advance(1);
  process.kill(await starts.next(), "SIGTERM");
  t.is((await ends.next()).restartMs, 2_000);
  clock.advance(2_000);
  // Somebody who kills it, for a drill or for fun, does not make it wait.
  process.kill(await starts.next(), "SIGKILL");
  t.deepEqual(await ends.next(), { how: "was ended by SIGKILL", restartMs: 1_000 });
  clock.advance(1_000);
  const lastPid = await nextRunning();
  clock.advance(60_000);
  await child.stop(5_000);
  clock.advance(60_000);
  t.is(starts.all.length, 4);
  t.is(ends.all.length, 3);
  t.true((await log()).endsWith(`up ${lastPid}\n`));
  t.true((await log()).startsWith(`up ${firstPid}\n`), "a restart keeps the earlier output");
  await rm(directory, { recursive: true });
});
