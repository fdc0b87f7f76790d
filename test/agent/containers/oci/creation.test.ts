import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { bootId, identify } from "../../../../src/agent/containers/host/process-identity.ts";
import { createLedger, ledgerPath } from "../../../../src/agent/containers/monitor/ledger.ts";
import { waitForStateFile } from "../../../../src/agent/containers/oci/creation.ts";
import { TOOL_TIMEOUT_MS } from "../../../../src/util/programs/run-program.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

/** This process stands for a runtime that needs a minute. `then` runs after that. Resolves with the seconds that the wait took. */
async function waitForSlowRuntime(t, then) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-creation-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const [ledger, stateFile] = [ledgerPath(directory), join(directory, "state.json")];
  const { pid, startTime } = identify(process.pid)!;
  await createLedger(directory);
  appendFileSync(ledger, `start ${bootId()} ${pid} ${startTime}\nchild ${pid} ${startTime}\n`);
  const clock = new ManualClock();
  clock.after(60_000, () => then({ directory, ledger, stateFile }));
  // Each pause lasts ten seconds.
  const after = (ms, callback) => (ms < TOOL_TIMEOUT_MS && setImmediate(() => clock.advance(10_000)), clock.after(ms, callback));
  await waitForStateFile(directory, stateFile, { now: () => clock.now(), wall: () => clock.wall(), after });
  return clock.now() / 1_000;
}

test("the wait for a slow runtime lasts until it has created the container", async (t) => {
  t.is(await waitForSlowRuntime(t, ({ stateFile }) => writeFileSync(stateFile, "{}")), 60);
});

test("the wait for a container ends when its run ends or is removed", async (t) => {
  t.is(await waitForSlowRuntime(t, ({ ledger }) => appendFileSync(ledger, "exit 1 0\n")), 60);
  t.is(await waitForSlowRuntime(t, ({ directory }) => rmSync(directory, { recursive: true })), 60);
});

test("a runtime that hangs makes the wait fail", async (t) => {
  await t.throwsAsync(
    waitForSlowRuntime(t, () => {}),
    { code: "timed_out" },
  );
});
