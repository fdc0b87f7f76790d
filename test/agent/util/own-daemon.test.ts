import test from "ava";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { killDaemonsOfDeleted } from "../../../src/agent/util/own-daemon.ts";
import { Linux } from "../../support/prerequisites.ts";

test.skipIf(Linux.missing)("8.20 only the daemons of this agent's deleted work directory are killed", async (t) => {
  const root = await mkdtemp(join(tmpdir(), "mesarch-daemons-"));
  t.teardown(() => rm(root, { recursive: true }));
  await symlink("/bin/sh", join(root, "unbound"));
  async function start(work: string) {
    const cwd = join(root, work, "dns/unbound");
    await mkdir(cwd, { recursive: true });
    const daemon = spawn(join(root, "unbound"), ["-c", "echo ready; read -r _"], { cwd });
    const exit = once(daemon, "exit");
    t.teardown(() => void daemon.kill());
    await once(daemon.stdout, "data");
    return async () => (daemon.stdin.on("error", () => {}).end("\n"), (await exit)[1]);
  }
  const [deleted, ofAnother] = [await start("work"), await start("other")];
  for (const work of ["work", "other"]) await rm(join(root, work), { recursive: true });
  const present = await start("work");
  await killDaemonsOfDeleted(join(root, "work"));
  t.deepEqual([await deleted(), await ofAnother(), await present()], ["SIGKILL", null, null]);
});
