import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { kindOf } from "../../../src/agent/util/host-path-kinds.ts";

test("a path has the kind of its innermost file system, also through a link and before it exists", async (t) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "mesarch-kinds-")));
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const name of ["nas/disk", "nasty", "bucket", "bound"]) mkdirSync(join(root, name), { recursive: true });
  symlinkSync("nas", join(root, "link"));
  writeFileSync(join(root, "file"), "");
  execFileSync("mkfifo", [join(root, "pipe")]);
  const mounts = [
    ["nas/disk", "ext4", "/dev/sdb"],
    ["nas", "autofs", "systemd-1"],
    ["nas", "nfs4", "nas:/"],
    ["bucket", "fuse", "mountpoint-s3"],
    ["bound", "fuse", "/srv"],
  ].map(([name = "", type = "", source = ""]) => ({ point: join(root, name), type, source }));
  const expected = { network: ["nas", "link/new/db", "bucket"], directory: ["nas/disk", "nasty", "new", "bound"], file: ["file"], special: ["pipe"] };
  for (const [kind, names] of Object.entries(expected))
    for (const name of names) t.is<string, string>(await kindOf(join(root, name), mounts), kind, name);
});
