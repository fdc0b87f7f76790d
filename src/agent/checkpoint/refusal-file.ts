/**
 * Makes a refusal as a duplicate final on the refused machine, whatever becomes of its address or of the registry (8.22).
 *
 *     duplicate   has the leader's reason. No agent starts in this work directory
 *     reclaim     the same file, renamed by an operator. The next start deletes it, and asks the leader for the identity
 */
import { readFile, rm } from "node:fs/promises";
import { NEW_HOST_COMMAND } from "../../core/model/problems/duplicates.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { isPresent } from "../util/is-present.ts";
import type { WorkPaths } from "./paths.ts";

export class DuplicateAgentError extends MesarchError {
  constructor(reason: string) {
    super("conflict", `another agent has this identity: ${reason}`, {
      remedy:
        `If this machine is a clone, make it a new host: ${NEW_HOST_COMMAND}\n` +
        "If it is the real host, keep its work directory, switch the other machine off, and run: mesarch host reclaim\n" +
        "docs/recover/machine-snapshots.md has the steps, also for an agent that was set up manually.",
    });
  }
}

export function storeRefusal(paths: WorkPaths, reason: string): Promise<void> {
  return replaceFile(paths.duplicate, `${reason}\n`, { mode: 0o644, isDurable: true });
}

export async function readRefusal(paths: WorkPaths): Promise<DuplicateAgentError | undefined> {
  const reason = await readFile(paths.duplicate, "utf8").catch(() => undefined);
  return reason === undefined ? undefined : new DuplicateAgentError(reason.trim());
}

/** A request counts once, so that no later clone of this disk inherits it. */
export async function takeReclaimRequest(paths: WorkPaths): Promise<boolean> {
  const isRequested = await isPresent(paths.reclaim);
  if (isRequested) await rm(paths.reclaim);
  return isRequested;
}
