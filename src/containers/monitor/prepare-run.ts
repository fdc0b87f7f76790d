import { constants } from "node:fs";
import { chmod, chown, open, symlink, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import { makeDirectory } from "../../files/make-directory.ts";
import { replaceFile } from "../../files/replace-file.ts";
import type { RunSpec } from "../../ports/containers.ts";
import { isOwnLog } from "../../ports/task-logs.ts";
import type { Account } from "../host/account.ts";
import type { HostTools } from "../host/host-tools.ts";
import { launchScript } from "./launch-script.ts";
import { createLedger } from "./ledger.ts";
import { writeMonitorScript } from "./monitor-script.ts";

/** The errors of opening a directory, a symbolic link, a pipe or socket, and a running program. A task can put each in place of its log. */
const NOT_A_LOG = ["EISDIR", "ELOOP", "ENXIO", "ETXTBSY"];

/** Makes run directory and ledger, which is all a mark needs. Rejects with a system error. */
export async function prepareLedger(runDirectory: string): Promise<void> {
  await makeDirectory(runDirectory, 0o700);
  await createLedger(runDirectory);
}

/** Writes all that a monitor needs before it is spawned. Rejects with a system error, or `invalid`. */
export async function prepareRun(runDirectory: string, spec: RunSpec, account: Account | undefined, tools: HostTools): Promise<void> {
  const script = launchScript(spec, tools);
  // Where a run is attended the sandbox is that of another.
  const isOwnSandbox = spec.attended !== true;
  const written = writtenLayer(spec.container);
  await Promise.all([prepareLedger(runDirectory), isOwnSandbox && makeSandbox(spec.sandbox, account)]);
  await Promise.all([
    // An earlier monitor may be reading them.
    replaceFile(join(runDirectory, "launch"), script, { mode: 0o600 }),
    writeMonitorScript(runDirectory),
    spec.note !== undefined && replaceFile(join(runDirectory, "note"), spec.note, { mode: 0o600 }),
    isOwnSandbox && link(runDirectory, "sandbox", spec.sandbox),
    written !== undefined && link(runDirectory, "written", written),
  ]);
}

/**
 * Opens a file of the sandbox for appending. The caller closes it. Rejects with a system error, or `invalid` if something
 * else is in its place.
 */
export async function openOutput(sandbox: string, name: "stdout" | "stderr", account: Account | undefined): Promise<FileHandle> {
  const { O_APPEND, O_CREAT, O_WRONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  // The sandbox belongs to the task's user, who must not choose where root writes, nor let it wait for a pipe's reader.
  const file = await open(join(sandbox, name), O_APPEND | O_CREAT | O_WRONLY | O_NOFOLLOW | O_NONBLOCK, 0o640).catch(
    (cause: NodeJS.ErrnoException) => {
      if (!NOT_A_LOG.includes(cause.code ?? "")) throw cause;
      throw new MesarchError("invalid", `${name} in ${sandbox} is not the file that the agent created`, { cause });
    },
  );
  try {
    const stat = await file.stat();
    // An empty one was just made, now or before an agent died, and is given to the task.
    const owner = stat.size === 0 || account === undefined ? stat : account;
    if (!isOwnLog(stat, owner)) throw new MesarchError("invalid", `${name} in ${sandbox} is not the file that the agent created`);
    if (account) await file.chown(account.uid, account.gid);
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** One that is there is taken over. Rejects with a system error. */
export async function makeSandbox(sandbox: string, account: Account | undefined): Promise<void> {
  await makeDirectory(sandbox, 0o755);
  // What a task writes may be secret, and its user's group may be everybody's.
  await chmod(sandbox, 0o700);
  if (account) await chown(sandbox, account.uid, account.gid);
}

/** Of a container with an image: what it has of its own in its root. */
function writtenLayer(container: RunSpec["container"]): string | undefined {
  const options = container?.root?.mounts.flatMap((mount) => (mount.type === "overlay" ? mount.options : [])) ?? [];
  return options.find((option) => option.startsWith("upperdir="))?.slice("upperdir=".length);
}

/** Where its files are, for log rotation, the count of its disk, and people. */
async function link(runDirectory: string, name: "sandbox" | "written", target: string): Promise<void> {
  await symlink(target, join(runDirectory, name)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
}
