/** Finds the user, the network and the root of a running task, for the helper processes that act in its place. */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import type { ChannelTarget } from "../../../core/interfaces/task-channels.ts";
import type { UserIds } from "../../../core/model/access/run-user.ts";
import { findHostUser, findRunAccount } from "../host/account.ts";
import { isRunning } from "../host/process-identity.ts";
import { readLedger } from "../monitor/ledger.ts";
import type { CommandHost } from "../plan-command.ts";
import { readProgram } from "../oci/runtime-files.ts";
import { readConfiguration } from "../oci/runtime.ts";
import { findProgram } from "../oci/signal-program.ts";

export interface TaskContext {
  /** Undefined for a plain command that runs as the agent's own user. */
  readonly user: UserIds | undefined;
  readonly workingDirectory: string;
  /** The path of its network namespace. Undefined on the host's network. */
  readonly network?: string | undefined;
  /** Undefined for a plain command, which sees the host's files. */
  readonly container?: { readonly capabilities: readonly string[]; readonly openRoot: () => Promise<FileHandle> };
}

export async function contextOf({ runtime, tools }: CommandHost, target: ChannelTarget): Promise<TaskContext> {
  const bundle = await runtime?.waitUntilCreated(target.runId);
  if (bundle === undefined) {
    const account = await findRunAccount(target, tools.changeUser);
    return { user: account && (await findHostUser(account.name)), workingDirectory: target.sandbox };
  }
  const { process, linux } = await readConfiguration(bundle);
  const { uid, gid, additionalGids = [] } = process.user;
  return {
    user: { uid, gid, groups: additionalGids },
    workingDirectory: process.cwd,
    network: linux.namespaces.find(({ type }) => type === "network")?.path,
    container: { capabilities: process.capabilities.effective, openRoot: () => openRoot(dirname(bundle)) },
  };
}

/** The runtime records the first process only after that has left the host's root. Its identity is checked again, because pids are reused. */
async function openRoot(runDirectory: string): Promise<FileHandle> {
  const [program, ledger] = await Promise.all([readProgram(runDirectory), readLedger(runDirectory)]);
  if (program === undefined) {
    throw new MesarchError("refused", "an earlier release started this container, so its files cannot be reached", {
      remedy: "Restart the service.",
    });
  }
  const first = typeof ledger?.child === "object" ? await findProgram(runDirectory, { ...program, hasInit: false }, ledger.child) : undefined;
  await using opened = new AsyncDisposableStack();
  const root = first && opened.use(await open(`/proc/${first.pid}/root`, constants.O_RDONLY | constants.O_DIRECTORY));
  if (root === undefined || !isRunning(first!)) {
    throw new MesarchError("unavailable", "the container is starting or stopping", { remedy: "Try again in a moment." });
  }
  opened.move();
  return root;
}
