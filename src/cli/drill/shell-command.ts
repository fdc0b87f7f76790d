/**
 * Runs a command that the operator typed for a drill. A repair must run to its end whatever happens to the drill. So the command has its own
 * session, which Ctrl-C does not reach, and writes to an unlinked file, because a pipe would kill it once the reader is gone.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type FileHandle, mkdtempDisposable, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { abortable, withDeadline } from "../../util/async/abort.ts";
import { formatDuration } from "../../util/base/units.ts";
import type { Io } from "../io.ts";

const SHOWN_BYTES = 16 * 1024;

/** Open it before the fault, so that a fault which fills this host's disk cannot prevent its own repair. */
export async function openOutputFile(): Promise<FileHandle> {
  await using directory = await mkdtempDisposable(join(tmpdir(), "mesarch-drill-"));
  return await open(join(directory.path, "output"), "a+");
}

export interface ShellOptions {
  readonly io: Pick<Io, "env" | "stderr">;
  readonly output: FileHandle;
  readonly timeoutMs: number;
}

/** Returns how the command failed, or undefined if it succeeded. The signal and the timeout kill its process group. */
export async function runShellCommand(command: string, { io, output, timeoutMs }: ShellOptions, signal?: AbortSignal): Promise<string | undefined> {
  const { size: outputStart } = await output.stat();
  using deadline = withDeadline(signal, timeoutMs);
  const child = spawn("/bin/sh", ["-c", command], { env: io.env, detached: true, stdio: ["ignore", output.fd, output.fd] });
  try {
    await abortable(once(child, "exit"), deadline.signal);
    if (child.exitCode === 0) return undefined;
    return child.exitCode === null ? `was killed by ${child.signalCode}` : `exited with code ${child.exitCode}`;
  } catch (error) {
    if (child.pid === undefined) return `could not be started: ${(error as Error).message}`;
    killGroup(child.pid);
    child.unref();
    signal?.throwIfAborted();
    return `did not end within ${formatDuration(timeoutMs)}`;
  } finally {
    const position = Math.max(outputStart, (await output.stat()).size - SHOWN_BYTES);
    const { buffer, bytesRead } = await output.read({ buffer: Buffer.alloc(SHOWN_BYTES), position });
    if (bytesRead > 0) io.stderr.write(`${buffer.toString("utf8", 0, bytesRead).trimEnd()}\n`);
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // The group has just ended, or belongs to another user.
  }
}
