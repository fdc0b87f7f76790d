/** URIs are fetched as a host user, before the image determines the task's user. This module transfers the files to the task's user. */
import { stat } from "node:fs/promises";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { BULK_TIMEOUT_MS, failureReason, runProgram } from "../../../util/programs/run-program.ts";
import type { Account } from "./account.ts";

/**
 * Does nothing if the sandbox is missing or already belongs to `owner`. No symbolic link is followed. In a restricted run only the
 * files of the previous owner change hands, so a hard link does not give away another user's file. `chown` changes the sandbox
 * itself last, so the next call completes an interrupted one.
 */
export async function transferSandbox(sandbox: string, owner: Account, isRestricted: boolean, signal?: AbortSignal): Promise<void> {
  const before = await stat(sandbox).catch(() => undefined);
  if (before === undefined || (before.uid === owner.uid && before.gid === owner.gid)) return;
  const args = ["-R", "-h", ...(isRestricted ? [`--from=+${before.uid}`] : []), "--", `${owner.uid}:${owner.gid}`, sandbox];
  await runProgram("chown", args, { timeoutMs: BULK_TIMEOUT_MS, signal, inForeground: true }).catch((cause: unknown) => {
    signal?.throwIfAborted();
    const why = failureReason(cause).split("\n").at(-1)!;
    throw new MesarchError("unavailable", `the sandbox cannot be given to uid ${owner.uid}: ${printable(why)}`, { cause });
  });
}
