import test from "ava";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { WAIT_TIMEOUT_MS } from "../../../support/time/timeouts.ts";
import { missingUnless } from "../../../support/prerequisites.ts";

/** Root needs no namespace of users for that. */
const FLAGS = [...(process.getuid?.() === 0 ? [] : ["-Ur"]), "--pid", "--fork", "--kill-child", "--mount-proc"];
const Container = { missing: missingUnless(spawnSync("unshare", [...FLAGS, "true"]).status === 0, "PID namespaces") };

test.skipIf(Container.missing)("as the first process of a container it leaves no zombies, and ends with its own status", async (t) => {
  const program = fileURLToPath(new URL("first-process-main.ts", import.meta.url));
  const container = spawn("unshare", [...FLAGS, process.execPath, program], { stdio: ["ignore", "ignore", "inherit"], timeout: WAIT_TIMEOUT_MS, killSignal: "SIGKILL" });
  t.deepEqual(await once(container, "exit"), [7, null]);
});
