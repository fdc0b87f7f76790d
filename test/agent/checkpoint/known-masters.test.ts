import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { MastersFile } from "../../../src/agent/checkpoint/known-masters.ts";

test("2.21 an agent remembers the masters that it was told of; a file that cannot be read or written is no harm", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "masters-"));
  t.teardown(() => rm(folder, { recursive: true }));
  const path = join(folder, "masters");
  const problems: unknown[] = [];
  const open = (at = path): Promise<MastersFile> => MastersFile.open(at, (error) => problems.push(error));
  const first = await open();
  t.deepEqual(first.addresses, []);
  first.keep(["a:1"]);
  first.keep(["a:1", "b:1"]);
  await first.written;
  t.deepEqual((await open()).addresses, ["a:1", "b:1"]);
  await writeFile(path, "x".repeat(100_000));
  t.deepEqual((await open()).addresses, []);
  t.deepEqual(problems, []);
  const nowhere = await open(join(folder, "no", "masters"));
  nowhere.keep(["a:1"]);
  await nowhere.written;
  t.is(problems.length, 1);
});
