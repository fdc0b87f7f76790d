/** Each test exhausts a limit of a process of its own. */
import test from "ava";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, rmdir } from "node:fs/promises";
import { promisify } from "node:util";
import { Linux, missingUnless, Root } from "../../../support/prerequisites.ts";
import { eventually } from "../observed-runs.ts";

const SOURCE = new URL("../../../../src/agent/containers/host/", import.meta.url).href;
const PIDS = existsSync("/sys/fs/cgroup/pids") ? "/sys/fs/cgroup/pids" : "/sys/fs/cgroup";

/** Returns what the script has pushed to `results`. */
async function resultsOf(script: string) {
  const program = `import fs from "node:fs";
    import { findShortage } from "${SOURCE}shortages.ts";
    import { identify, mayBeRunning } from "${SOURCE}process-identity.ts";
    const results = [];
    ${script}
    console.log(JSON.stringify(results));`;
  const args = ["-c", 'ulimit -n 128 && exec "$@"', "sh", process.execPath, "--input-type=module", "-e", program];
  return JSON.parse((await promisify(execFile)("/bin/sh", args)).stdout);
}

test.skipIf(Linux.missing)("8.21 an agent without descriptors reports that, and takes no running process for ended", async (t) => {
  const results = await resultsOf(`const [own, opened] = [identify(process.pid), []];
    try { for (;;) opened.push(fs.openSync("/dev/null")); } catch {}
    results.push(await findShortage(), mayBeRunning(own));
    opened.forEach((descriptor) => fs.closeSync(descriptor));
    results.push(await findShortage(), mayBeRunning({ ...own, startTime: "0" }));`);
  t.deepEqual(results, ["its agent has reached its limit of open files", true, null, false]);
});

const PidGroups = { missing: Root.missing ?? missingUnless(existsSync(`${PIDS}/cgroup.procs`), "control groups") };

test.skipIf(PidGroups.missing)("8.21 an agent without process ids reports that, and one that is only near its limit does not", async (t) => {
  const group = `${PIDS}/mesarch-test-${randomBytes(4).toString("hex")}`;
  await mkdir(group);
  t.teardown(() =>
    eventually(
      () =>
        rmdir(group).then(
          () => true,
          () => false,
        ),
      "the removal of the group",
    ),
  );
  const results = await resultsOf(`fs.writeFileSync("${group}/cgroup.procs", "0");
    const threads = Number(fs.readFileSync("${group}/pids.current", "utf8"));
    for (const free of [0, 3, 40]) {
      fs.writeFileSync("${group}/pids.max", String(threads + free));
      results.push((await findShortage())?.includes("no free process ids") ?? false);
    }`);
  t.deepEqual(results, [true, true, false]);
});
