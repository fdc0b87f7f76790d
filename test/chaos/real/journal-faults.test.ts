/** The faults that damage an agent's journal restore it, whatever other fault overlaps them. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { NobodyToStrike } from "../../../chaos/real/nemesis/fault.ts";
import { diskFaults } from "../../../chaos/real/nemesis/faults/disks.ts";
import { Chance } from "../../../chaos/sim/world/chance.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";

const CONTENT = Buffer.alloc(20_000, 7);

for (const name of ["damage-journal", "truncate-journal"]) {
  test.skipIf(SmallDisk.missing)(`${name} works on a full disk, and only once at a time on an agent`, async (t) => {
    await using disk = await SmallDisk.mount(1);
    const journal = join(disk.directory, "journal");
    writeFileSync(journal, CONTENT);
    const daemon = { name: "agent/a1", running: true, end: async () => {}, start: () => {} };
    const host = { daemon, workDirectory: disk.directory, disk: { makeRoom: () => rmSync(join(disk.directory, "ballast")) } };
    const world = { cluster: { agents: [host] }, logged: async () => true, mark: () => {}, complain: (_, message) => t.fail(message) };
    const strike = () => diskFaults.find((kind) => kind.name === name).strike(world, new Chance(1, name));

    await disk.fill();
    const { undo } = await strike();
    t.false(readFileSync(journal).equals(CONTENT));
    await t.throwsAsync(strike, { instanceOf: NobodyToStrike });
    await disk.fill();
    await undo();
    t.true(readFileSync(journal).equals(CONTENT));
  });
}
