/** What the page on containers says works as it is written there. */
import test from "ava";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { lacking } from "../images/image-world.ts";
import { env, OwnHost, PLUGINS } from "../networks/own-host.ts";
import { Runc } from "../support/host-programs.ts";

const Containers = { possible: OwnHost.possible && lacking === undefined && Runc.possible };

test.runIf(Containers.possible)("from an image to a running service with a port, a volume and a limit", (t) => {
  const program = [process.execPath, join(import.meta.dirname, "containers-page.ts"), PLUGINS];
  const { status, stdout, stderr } = spawnSync("unshare", ["--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh", ...program], {
    encoding: "utf8",
    env,
  });
  t.is(status, 0, stdout + stderr);
});
