/** Waits for the runtime to create a container. Until then, no command can enter it, and the runtime would overwrite new limits. */
import { existsSync } from "node:fs";
import { delay, withDeadline } from "../../../util/async/abort.ts";
import { type Clock, systemClock } from "../../../util/async/clock.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import { bootId } from "../host/process-identity.ts";
import { inspectRun, isFinal } from "../monitor/inspect-run.ts";
import { ledgerPath } from "../monitor/ledger.ts";

const POLL_MS = 10;

/** Resolves when the runtime has written `stateFile`, or when the run has ended without it. Rejects with `timed_out`, the signal's reason or a system error. */
export async function waitForStateFile(runDirectory: string, stateFile: string, clock: Clock = systemClock, signal?: AbortSignal): Promise<void> {
  using deadline = withDeadline(undefined, TOOL_TIMEOUT_MS, clock);
  while (!existsSync(stateFile) && (await mayStillRun(runDirectory))) {
    if (deadline.signal.aborted) throw new MesarchError("timed_out", `the container was not created within ${TOOL_TIMEOUT_MS / 1000} s`);
    await delay(POLL_MS, signal, clock);
  }
}

/** A run without a ledger has been removed, or its start has failed. */
async function mayStillRun(runDirectory: string): Promise<boolean> {
  return existsSync(ledgerPath(runDirectory)) && !isFinal((await inspectRun(runDirectory, bootId())).state);
}
