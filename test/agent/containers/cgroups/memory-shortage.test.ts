import test from "ava";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hierarchyStrategies } from "../../../../src/agent/containers/cgroups/hierarchies.ts";
import { numbersIn } from "../../../../src/agent/containers/cgroups/control-groups.ts";
import { hostMemoryOf } from "../../../../src/agent/containers/cgroups/host-memory.ts";
import { MemoryGuard } from "../../../../src/agent/containers/cgroups/memory-guard.ts";
import { chooseVictim, rank } from "../../../../src/agent/containers/cgroups/memory-shortage.ts";
import { memoryClaimOf } from "../../../../src/agent/runs/memory-claim.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const within = { runId: "within", keptMemoryBytes: 400, usedBytes: 400 };
const over = { runId: "over", keptMemoryBytes: 100, usedBytes: 150 };
const farOver = { runId: "farOver", keptMemoryBytes: 10, usedBytes: 140 };
const limited = { runId: "limited", keptMemoryBytes: 100, memoryBytes: 900, usedBytes: 300 };
const batch = { runId: "batch", keptMemoryBytes: 50, memoryBytes: 50, usedBytes: 50, isBatch: true };

test("if no run has grown, the victim of a shortage is furthest beyond its reservation, whatever its limit", (t) => {
  t.is(chooseVictim([within, over, farOver, batch]), farOver);
  t.is(chooseVictim([within, over, farOver, limited, batch]), limited);
  t.is(chooseVictim([within, { ...limited, usedBytes: 100 }, batch]), undefined);
});

test("a run that requests no memory has the least reservation", (t) => {
  const unreserved = (mebibytes) => ({ runId: "unreserved", usedBytes: mebibytes * 1024 ** 2 });
  t.is(chooseVictim([over, unreserved(32)]), over);
  t.like(chooseVictim([over, unreserved(33)]), { runId: "unreserved" });
});

test("free swap and the cache of ZFS count as available", (t) => {
  const meminfo = "MemTotal:        1000 kB\nMemAvailable:      10 kB\nSwapTotal:        500 kB\nSwapFree:         200 kB\n";
  const zfs = "name   type data\nc_min   4    1024\nc_max   4    90000\nsize    4    5120\ndata_size   4    77\n";
  const kibibytes = (stats, swaps) => hostMemoryOf(meminfo, stats, swaps).availableBytes / 1024;
  t.deepEqual([kibibytes("", false), kibibytes("", true), kibibytes(zfs, false)], [10, 210, 14]);
});

test("runs beyond their reservations rank ahead of all others, even of batch tasks", (t) => {
  const scores = (...uses) => Object.fromEntries(uses.map((use) => [use.runId, rank(use, chooseVictim(uses), 1_000, () => 0)]));
  t.deepEqual(scores(within, over, farOver, limited, batch), { within: 600, over: 1000, farOver: 1000, limited: 1000, batch: 950 });
  t.deepEqual(scores(within, batch), { within: 600, batch: 1000 });
});

test("for the kernel, too, a small process that grows comes before a large one that is steady", (t) => {
  const badness = (use, victim, grown = 0) => rank(use, victim, 1_000, () => use.usedBytes) + use.usedBytes + grown;
  t.true(badness(over, over) > badness(limited, over));
  t.true(badness(over, limited, 60) > badness(limited, limited), "a leak that began after the ranking");
});

test("the claim of a task with an infinite limit has only its reservation", (t) => {
  const container = { docker: { parameters: [{ key: "oom-score-adj", value: "5" }] } };
  const task = { taskId: {}, resources: [{ name: "mem", scalar: { value: 256 } }], limits: { mem: { value: Infinity } }, container };
  const state = { runs: new Map([["run", { tasks: new Map([["task", { accepted: { task } }]]) }]]) };
  t.like(memoryClaimOf(state, "run"), { keptMemoryBytes: 256 * 1024 ** 2, memoryBytes: undefined, hasOwnOomScore: true });
  t.is(memoryClaimOf(state, "other"), undefined);
});

test("in version 2, too, shared memory counts as used, and the page cache does not", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "mesarch-shortage-"));
  t.teardown(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, "cgroup.controllers"), "");
  writeFileSync(join(root, "memory.stat"), "anon 200\nfile 9000\nshmem 5000\n");
  writeFileSync(join(root, "memory.swap.current"), "70\n");
  const [{ memory, usage }] = await hierarchyStrategies(root, "tasks")[0]();
  const read = (file) => numbersIn(join(root, file));
  t.deepEqual([memory.used(read), memory.swapped(read)], [5200, 70]);
  t.like(usage(read), { memRssBytes: 5200n, memAnonBytes: 200n });
});

function guarded(...uses) {
  const world = { clock: new ManualClock(), uses: new Map(uses.map((use) => [use.runId, use])), usedBytes: 690, killed: [], ranked: [], measured: 0 };
  const guard = new MemoryGuard({
    clock: world.clock,
    groups: {
      outerMemoryLimits: () => [{ limitBytes: 1_000, usedBytes: () => world.usedBytes }],
      usedMemory: (runId) => ((world.measured += 1), world.uses.get(runId).usedBytes),
      processesIn: (runId) => (world.ranked.push(runId), []),
    },
    hostMemory: () => world.host ?? { totalBytes: 9_000, availableBytes: 9_000 },
    runs: () => world.uses.keys(),
    claimOf: (runId) => world.uses.get(runId),
    kill: async (runId) => void world.killed.push(runId),
  });
  const poll = async () => {
    for (let count = 0; count < 3; count++) await guard.poll();
  };
  return Object.assign(world, { poll, guard });
}

test("runs are not measured again while the host's free memory stays the same", async (t) => {
  const world = guarded(within, over);
  await world.poll();
  t.like(world, { measured: 2, killed: { length: 0 } });
});

test("a run that sets its own score keeps it", async (t) => {
  const world = guarded(within, { ...over, hasOwnOomScore: true });
  await world.poll();
  t.deepEqual(world.ranked, ["within"]);
});

/**
 * Each step lets some seconds pass, and then sets the use of some runs, asks them to "stop", or lets them "end". Each run reserves 30 of
 * the host's 1,000. The run `db2` is a successor of `db`.
 */
async function killedAfter(...steps) {
  const world = guarded();
  for (const [seconds, uses] of steps) {
    world.clock.advance(seconds * 1_000);
    for (const [runId, use] of Object.entries(uses)) {
      if (use === "stop") world.guard.noteOrderlyEnd(runId);
      else if (use === "end") world.uses.delete(runId);
      else world.uses.set(runId, { runId, instance: runId.replace(/\d$/, ""), keptMemoryBytes: 30, usedBytes: use });
    }
    world.usedBytes = [...world.uses.values()].reduce((sum, { usedBytes }) => sum + usedBytes, 0);
    await world.poll();
    if (world.killed.length > 0) break;
  }
  return world.killed;
}

const series = (length, stepAt) => Array.from({ length }, (_, index) => stepAt(index));

test("a shortage ends a leak of any speed, and spares a larger database that is steady", async (t) => {
  for (const seconds of [0.25, 10, 3_600]) {
    const leak = series(30, (index) => [seconds, { leak: 10 * index, db: 700 + 15 * (index % 2) }]);
    t.deepEqual(await killedAfter([0, {}], [1, { db: 700 }], ...leak), ["leak"]);
  }
});

test("a small leak is the victim on a host that has long been almost full", async (t) => {
  t.deepEqual(await killedAfter([0, {}], [1, { db: 890, leak: 30 }], [3_600, { leak: 65 }]), ["leak"]);
});

test("a neighbour that takes the last few bytes is spared, if a leak has taken the rest", async (t) => {
  t.deepEqual(await killedAfter([0, { db: 600, web: 40 }], [5, { leak: 290 }], [60, { web: 70 }]), ["leak"]);
});

test("a restarted agent finds the leak by its further growth", async (t) => {
  t.deepEqual(await killedAfter([0, { db: 700, leak: 225 }], [1, { leak: 255 }]), ["leak"]);
});

test("memory that a run has freed again does not count as its growth", async (t) => {
  const steps = [{ db: 600 }, { leak: 100 }, { db: 840 }, { db: 600 }, { leak: 340 }, { db: 615 }];
  t.deepEqual(await killedAfter(...steps.map((uses) => [1, uses])), ["leak"]);
});

const eachSecond = (...steps) => killedAfter([0, {}], ...steps.map((uses) => [1, uses]));

test("returning to the size of a predecessor that ended in order is no growth", async (t) => {
  const restart = [{ db: "stop" }, { db: 40 }, { db: "end" }, { leak: 660 }, { db2: 150 }, { db2: 300 }];
  t.deepEqual(await eachSecond({ db: 300 }, { leak: 580 }, ...restart), ["leak"]);
  t.deepEqual(await eachSecond({ leak: 610 }, { db: 300 }, ...restart), ["leak"]);
  const rollingUpdate = [{ db: 200 }, { leak: 500 }, { db2: 200 }, { db: "stop" }, { db: "end", leak: 720 }, { db2: 235 }];
  t.deepEqual(await eachSecond(...rollingUpdate), ["leak"]);
  t.deepEqual(await eachSecond({ db: 100 }, { leak: 690 }, { leak: 740 }, { db2: 100 }, { db: "stop" }, { db: 115 }), ["leak"]);
});

test("a restart excuses no leak: not after a failure, beyond the earlier size, or after an hour", async (t) => {
  const before = [{ leak: 300 }, { db: 600 }];
  const inOrder = [...before, { leak: "stop" }, { leak: "end" }];
  t.deepEqual(await eachSecond(...before, { leak: "end" }, { db: 660 }, { leak2: 300 }), ["leak2"]);
  t.deepEqual(await eachSecond(...inOrder, { leak2: 300 }, { leak2: "end" }, { db: 660 }, { leak3: 300 }), ["leak3"]);
  t.deepEqual(await eachSecond(...inOrder, { leak2: 300 }, { leak2: 380 }), ["leak2"]);
  t.deepEqual(await killedAfter([0, {}], ...[...inOrder, { leak2: 40 }, { db: 660 }].map((uses) => [1, uses]), [3_700, { leak2: 300 }]), ["leak2"]);
  t.deepEqual(await eachSecond({ db: 600 }, { leak: 340 }, { leak: "stop" }, { leak: "end" }, { db: 620 }, { leak2: 340 }), ["leak2"]);
});

test("a lasting shortage ends one run after the other, but none within its reservation", async (t) => {
  const world = guarded(within, over, farOver);
  world.usedBytes = 990;
  await world.poll();
  t.deepEqual(world.killed, ["farOver"]);
  for (const runId of ["farOver", "over"]) {
    world.uses.delete(runId);
    await world.poll();
    t.deepEqual(world.killed, ["farOver", "over"]);
  }
});

test("a run that fills the swap is the victim, although its limit equals its reservation", async (t) => {
  const world = guarded(over, { runId: "leak", keptMemoryBytes: 100, memoryBytes: 100, usedBytes: 800 });
  world.host = hostMemoryOf("MemTotal: 1000 kB\nMemAvailable: 10 kB\nSwapTotal: 500 kB\nSwapFree: 0 kB\n", "", true);
  await world.poll();
  t.deepEqual(world.killed, ["leak"]);
});

test("the members of a group count together, and the largest one is the victim", async (t) => {
  const member = (runId, usedBytes) => ({ runId, group: "pod", keptMemoryBytes: 300, usedBytes });
  const world = guarded(over, member("small", 250), member("large", 290));
  world.usedBytes = 990;
  await world.poll();
  t.deepEqual(world.killed, ["large"]);
});
