/** The commands in docs/apps/containers.md work as written. */
import test from "ava";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { missingPrerequisite } from "../../agent/images/image-world.ts";
import { env, IsolatedHost, PLUGINS } from "../../agent/networks/isolated-host.ts";
import { Runc } from "../../support/hosts/host-programs.ts";

const Containers = { missing: IsolatedHost.missing ?? missingPrerequisite ?? Runc.missing };

test.skipIf(Containers.missing)("the documented commands run a service from an image, with a port, a volume and a limit", (t) => {
  const program = [process.execPath, join(import.meta.dirname, "containers-page.ts"), PLUGINS];
  const { status, stdout, stderr } = spawnSync("unshare", ["--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh", ...program], {
    encoding: "utf8",
    env,
  });
  t.is(status, 0, stdout + stderr);
});
