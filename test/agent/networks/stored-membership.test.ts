import { existsSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { readMembership, storeMembership } from "../../../src/agent/networks/cluster/stored-membership.ts";

const PLAIN = { settings: { range: "10.208.0.0/12", port: 6051, mtu: 0 }, subnet: 0x0a_d0_01_00, routes: new Map<number, number>() };
const planned = (change: object) => ({ ...PLAIN, settings: { ...PLAIN.settings, ...change } });

/** As on a full disk, the file can be read and deleted, but not replaced: the name of its temporary file would be too long. */
async function irreplaceableFile(t: ExecutionContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-membership-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const file = join(directory, "m".repeat(255));
  await writeFile(file, JSON.stringify({ ...PLAIN, routes: [] }));
  return file;
}

for (const flag of ["isIsolated", "isEncrypted"]) {
  test(`19.5 if ${flag} cannot be stored, the next agent process finds no membership that would turn it off`, async (t) => {
    const file = await irreplaceableFile(t);
    await t.throwsAsync(storeMembership(file, planned({ [flag]: true }), PLAIN), { code: "ENAMETOOLONG" });
    t.false(existsSync(file));
  });
}

test("19.5 if another change cannot be stored, the earlier membership stays", async (t) => {
  const file = await irreplaceableFile(t);
  await t.throwsAsync(storeMembership(file, planned({ mtu: 1_300 }), PLAIN), { code: "ENAMETOOLONG" });
  t.like(await readMembership(file), { settings: PLAIN.settings, subnet: PLAIN.subnet });
});
