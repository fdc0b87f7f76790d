import test from "ava";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AttachedFiles } from "../../../src/api/host/attached-files.ts";
import { Fuse, hungShare } from "../../support/hosts/hung-share.ts";

test.skipIf(Fuse.missing)("8.18 a sandbox with links to a share that hangs can be browsed", async (t) => {
  const sandbox = await mkdtemp(join(tmpdir(), "mesarch-links-"));
  t.teardown(() => rm(sandbox, { recursive: true }));
  await mkdir(join(sandbox, "logs"));
  await writeFile(join(sandbox, "logs/today"), "text");
  await symlink(await hungShare(t), join(sandbox, "share"));
  await symlink("../share/file", join(sandbox, "logs/indirect"));
  await symlink(join(sandbox, "logs/today"), join(sandbox, "latest"));
  const files = new AttachedFiles(new Map([["/sandbox", sandbox]]));

  t.deepEqual(
    (await files.list("/sandbox")).map(({ path }) => path),
    ["/sandbox/latest", "/sandbox/logs", "/sandbox/share"],
  );
  for (const path of ["share", "share/file", "logs/indirect"]) await t.throwsAsync(files.read(`/sandbox/${path}`, 0), { message: /is inaccessible/ });
  t.is(Buffer.from((await files.read("/sandbox/latest", 0)).data).toString(), "text");
});
