/** An agent's simulated disk reports every record in its journal to the history. */
import test from "ava";
import { Chance } from "../../../../chaos/sim/world/chance.ts";
import { SimDisk } from "../../../../chaos/sim/world/disk.ts";
import { SimProcess, VirtualTime } from "../../../../chaos/sim/world/virtual-time.ts";
import { JournalRecord } from "../../../../src/wire/gen/mesarch/v1/checkpoint.ts";

const written = Array.from({ length: 20 }, (_, i) => JournalRecord.fromPartial({ record: { $case: "forgotten", value: { launchId: `${i}` } } }));

/** Kills the writer with `kill`, and returns the records that were reported and those that the journal stored. */
async function afterDeath(kill: (disk: SimDisk, process: SimProcess) => void, seed = 2) {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const disk = new SimDisk(time, new Chance(seed, "disk"), 10);
  const process = new SimProcess(time, "p", "h");
  const reported: JournalRecord[] = [];
  const checkpoint = disk.open(process, (records) => reported.push(...records));
  const opened = checkpoint.rewrite([]);
  await time.runUntil(1_000);
  await opened;
  void checkpoint.append(written);
  kill(disk, process);
  await time.runUntil(2_000);
  return { reported, stored: disk.journal.map((bytes) => JournalRecord.decode(bytes)) };
}

test("a completed write is reported even if the agent is killed before the write returns", async (t) => {
  const { reported, stored } = await afterDeath((disk, process) => (disk.onWritten = () => process.kill()));
  t.deepEqual(stored, written);
  t.deepEqual(reported, stored);
});

test("8.3: an interrupted write stores all of its records or none, and reports exactly those", async (t) => {
  const counts = new Set();
  for (let seed = 1; seed <= 20; seed += 1) {
    const { reported, stored } = await afterDeath((_, process) => process.kill(), seed);
    t.deepEqual(reported, stored);
    counts.add(stored.length);
  }
  t.deepEqual([...counts].sort(), [0, written.length]);
});
