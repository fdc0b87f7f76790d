import { chmodSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { reap } from "../../../chaos/real/belongings.ts";

test("the clean-up of earlier runs refuses a directory that another user could have filled", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-own-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const [runs, link] = [join(directory, "runs"), join(directory, "link")];
  t.deepEqual(await reap(runs), []);
  symlinkSync(runs, link);
  await t.throwsAsync(reap(link), { code: "invalid" });
  chmodSync(runs, 0o777);
  await t.throwsAsync(reap(runs), { message: /another user can write to it/ });
});
