import test from "ava";
import { stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Reserve } from "../../../src/agent/checkpoint/reserve.ts";
import { SmallDisk } from "../../support/hosts/small-disk.ts";

test.skipIf(SmallDisk.missing)("8.1: a write that finds no room has that of the reserve, which is kept again from what is left", async (t) => {
  await using disk = await SmallDisk.mount(4);
  const path = join(disk.directory, "reserve");
  const reserve = new Reserve(path);
  await reserve.keep();
  const { size } = await stat(path);
  await disk.fill();
  const file = join(disk.directory, "file");
  await reserve.spend(() => writeFile(file, Buffer.alloc(size / 2)));
  t.is((await stat(file)).size, size / 2);
  t.true((await stat(path)).size < size);
  await disk.makeRoom();
  await reserve.keep();
  t.true((await stat(path)).size >= size);
});

test("8.1: what fails for another reason does not cost the reserve", async (t) => {
  const reserve = new Reserve("/nowhere/reserve");
  await reserve.keep();
  await t.throwsAsync(reserve.spend(() => writeFile("/nowhere/file", "")), { code: "ENOENT" });
});
