import { constants, fstatSync } from "node:fs";
import { chmod, chown, open, symlink, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import type { RunSpec } from "../../../core/interfaces/containers.ts";
import { isOwnLog } from "../../../core/interfaces/task-logs.ts";
import type { Account } from "../host/account.ts";
import type { HostTools } from "../host/host-tools.ts";
import { launchScript, type LaunchSpec } from "./launch-script.ts";
import { type AgentEntry, createLedger } from "./ledger.ts";
import { writeForMonitor } from "./local-file.ts";
import type { RootMount } from "../../../core/interfaces/run-container.ts";
import { writeMonitorScript } from "./monitor-script.ts";

/** The errors of opening a directory, a symbolic link, a pipe or socket, and a running program. A task can put each in place of its log. */
const NOT_A_LOG = ["EISDIR", "ELOOP", "ENXIO", "ETXTBSY"];

/** Creates the run's directory and ledger, which is enough to record a mark. Rejects with a system error. */
export async function prepareLedger(runDirectory: string, entries?: readonly AgentEntry[]): Promise<void> {
  await makeDirectory(runDirectory, 0o700);
  await createLedger(runDirectory, entries);
}

/** Writes the files that a monitor needs before it is spawned. A new ledger begins with `entries`. Rejects with a system error, or `invalid`. */
export async function prepareRun(
  runDirectory: string,
  spec: RunSpec & LaunchSpec,
  account: Account | undefined,
  tools: HostTools,
  entries?: readonly AgentEntry[],
): Promise<void> {
  const script = launchScript(spec, tools);
  // An attended run uses the sandbox of another run.
  const isOwnSandbox = spec.attended !== true;
  const written = writtenLayer(spec.container?.root?.mounts ?? []);
  const imageLayers = (spec.container?.images ?? []).flatMap(({ mounts }) => writtenLayer(mounts) ?? []);
  await Promise.all([prepareLedger(runDirectory, entries), isOwnSandbox && makeSandbox(spec.sandbox, account)]);
  await Promise.all([
    writeForMonitor(join(runDirectory, "launch"), script),
    writeMonitorScript(runDirectory),
    spec.note !== undefined && replaceFile(join(runDirectory, "note"), spec.note, { mode: 0o600 }),
    isOwnSandbox && link(runDirectory, "sandbox", spec.sandbox),
    spec.holder !== undefined && link(runDirectory, "holder", join("..", spec.holder)),
    written !== undefined && link(runDirectory, "written", written),
    ...imageLayers.map((layer, index) => link(runDirectory, `written-${index}`, layer)),
  ]);
}

/**
 * Opens a file of the sandbox for appending. The caller closes it. Rejects with a system error, or `invalid` if something
 * else is in its place.
 */
export async function openOutput(sandbox: string, name: "stdout" | "stderr", account: Account | undefined): Promise<FileHandle> {
  const { O_APPEND, O_CREAT, O_WRONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  // The task's user owns the sandbox, and must not be able to redirect root's writes or block the agent on a pipe.
  const file = await open(join(sandbox, name), O_APPEND | O_CREAT | O_WRONLY | O_NOFOLLOW | O_NONBLOCK, 0o640).catch(
    (cause: NodeJS.ErrnoException) => {
      if (!NOT_A_LOG.includes(cause.code ?? "")) throw cause;
      throw new MesarchError("invalid", `${name} in ${sandbox} is not the file that the agent created`, { cause });
    },
  );
  try {
    const stat = fstatSync(file.fd);
    // An empty file was just created, by this call or by an agent that then died, and is given to the task's user.
    const owner = stat.size === 0 || account === undefined ? stat : account;
    if (!isOwnLog(stat, owner)) throw new MesarchError("invalid", `${name} in ${sandbox} is not the file that the agent created`);
    if (account) await file.chown(account.uid, account.gid);
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Creates the sandbox, or takes over an existing one. Rejects with a system error. */
export async function makeSandbox(sandbox: string, account: Account | undefined): Promise<void> {
  await makeDirectory(sandbox, 0o755);
  // A task's files may be secret, and other users may share its user's group.
  await chmod(sandbox, 0o700);
  if (account) await chown(sandbox, account.uid, account.gid);
}

/** Returns the directory of the writable layer of a container's root, or of an image that it mounts. */
function writtenLayer(mounts: readonly RootMount[]): string | undefined {
  const options = mounts.flatMap((mount) => (mount.type === "overlay" ? mount.options : []));
  return options.find((option) => option.startsWith("upperdir="))?.slice("upperdir=".length);
}

/** Links to the run's files from its directory, for its monitor, log rotation, disk usage measurement and operators. */
async function link(runDirectory: string, name: "sandbox" | "written" | `written-${number}` | "holder", target: string): Promise<void> {
  await symlink(target, join(runDirectory, name)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
}
