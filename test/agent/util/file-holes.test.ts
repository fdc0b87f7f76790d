import { mkdtempSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { findHoles, writtenBytes } from "../../../src/agent/util/file-holes.ts";

test("if Perl fails, small holes count as data, and large ones are an error", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-file-holes-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  await using file = await open(join(directory, "log"), "w+");
  const withoutDescriptor = { stat: () => file.stat() };
  await file.truncate(2 ** 20);
  t.deepEqual(await findHoles(file, 0, 1), [{ begin: 0, end: 2 ** 20 }]);
  t.deepEqual([await findHoles(withoutDescriptor, 0, 1), await writtenBytes(withoutDescriptor)], [[], 2 ** 20]);
  await file.truncate(2 ** 40);
  await t.throwsAsync(findHoles(withoutDescriptor, 0, 1), { message: /^perl / });
});
