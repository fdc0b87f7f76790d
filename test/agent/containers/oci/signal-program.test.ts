import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { recordProgram, runtimeFiles } from "../../../../src/agent/containers/oci/runtime-files.ts";
import { signalProgram } from "../../../../src/agent/containers/oci/signal-program.ts";
import { SIGKILL, SIGTERM } from "../../../../src/core/model/containers/signals.ts";

/** The directory of a run whose runtime has not written the program's pid. */
async function startingRun(t): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-signal-"));
  t.teardown(() => rm(directory, { recursive: true }));
  await recordProgram(directory, { kind: "container", name: "sleep", group: directory, hasInit: false, sparesChildren: false, hasTerminal: false });
  return directory;
}

test("a signal reaches a program that has started before its runtime writes the pid", async (t) => {
  const directory = await startingRun(t);
  const program = spawn("sleep", ["1000"], { detached: true, stdio: "ignore" });
  t.teardown(() => void program.kill("SIGKILL"));
  const exit = once(program, "exit");

  t.true(await signalProgram(directory, SIGTERM, () => writeFile(runtimeFiles(directory).pid, String(program.pid))));
  t.deepEqual(await exit, [null, "SIGTERM"]);
});

test("a signal waits half a second for a runtime that starts nothing, and SIGKILL does not wait", async (t) => {
  const directory = await startingRun(t);
  let waitedMs = 0;
  const wait = (ms) => Promise.resolve(void (waitedMs += ms));

  t.deepEqual([await signalProgram(directory, SIGKILL, wait), waitedMs], [false, 0]);
  t.deepEqual([await signalProgram(directory, SIGTERM, wait), waitedMs], [false, 500]);
});
