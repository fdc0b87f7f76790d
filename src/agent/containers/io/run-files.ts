/** Opens the standard streams of a run: files in its sandbox, or pipes in its directory. */
import { close, constants, open } from "node:fs";
import { chmod, chown, lstat } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { searchPath } from "../../../util/programs/environment.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import type { RunSpec } from "../../../core/interfaces/containers.ts";
import type { Account } from "../host/account.ts";
import { AttendedRun } from "./attended-run.ts";
import { openOutput } from "../monitor/prepare-run.ts";

const { O_RDONLY, O_WRONLY, O_RDWR, O_NONBLOCK } = constants;
/** Returns a raw descriptor instead of a handle, because its ownership is passed on. */
export const openDescriptor = promisify(open);
const closeDescriptor = promisify(close);

/** The name of a run's input pipe. The input of a terminal never reaches EOF. */
export type InputPipe = "terminal" | "input";

export interface RunFiles extends AsyncDisposable {
  readonly stdout: number;
  readonly stderr: number;
  readonly input?: number;
  /** The agent's ends of the pipes. */
  readonly attended?: AttendedRun;
}

/** Dispose of the result once the run has inherited the descriptors. Rejects with a system error. */
export async function openRunFiles(spec: RunSpec, runDirectory: string, account: Account | undefined): Promise<RunFiles> {
  const input = spec.terminal !== undefined ? "terminal" : "input";
  const hasInput = spec.terminal !== undefined || spec.attended === true;
  await makePipes(runDirectory, [...(hasInput ? [input] : []), ...(spec.attended === true ? ["stdout", "stderr"] : [])], account);
  return spec.attended === true ? openPipes(runDirectory, input) : openSandboxFiles(spec, runDirectory, account);
}

async function openSandboxFiles({ sandbox, terminal }: RunSpec, runDirectory: string, account: Account | undefined): Promise<RunFiles> {
  await using opened = new AsyncDisposableStack();
  const stdout = opened.use(await openOutput(sandbox, "stdout", account));
  const stderr = opened.use(await openOutput(sandbox, "stderr", account));
  // The terminal's holder gets both ends of the input pipe, so that the pipe stays open when writers disconnect.
  const input = terminal && (await openDescriptor(join(runDirectory, "terminal"), O_RDWR));
  if (input !== undefined) opened.defer(() => closeDescriptor(input));
  const rest = opened.move();
  return { stdout: stdout.fd, stderr: stderr.fd, ...(input !== undefined && { input }), [Symbol.asyncDispose]: () => rest.disposeAsync() };
}

/** Opens the agent's ends first, non-blocking. The run's ends then open immediately and can use blocking I/O. */
async function openPipes(runDirectory: string, name: InputPipe): Promise<RunFiles> {
  await using ours = new AsyncDisposableStack();
  await using theirs = new AsyncDisposableStack();
  const openFor = async (stack: AsyncDisposableStack, pipe: string, flags: number): Promise<number> => {
    const descriptor = await openDescriptor(join(runDirectory, pipe), flags);
    stack.defer(() => closeDescriptor(descriptor));
    return descriptor;
  };
  const [out, err, into] = [
    await openFor(ours, "stdout", O_RDONLY | O_NONBLOCK),
    await openFor(ours, "stderr", O_RDONLY | O_NONBLOCK),
    await openFor(ours, name, O_RDWR | O_NONBLOCK),
  ];
  const stdout = await openFor(theirs, "stdout", O_WRONLY);
  const stderr = await openFor(theirs, "stderr", O_WRONLY);
  const input = await openFor(theirs, name, name === "terminal" ? O_RDWR : O_RDONLY);
  // From here on, the AttendedRun owns these descriptors.
  ours.move();
  const attended = new AttendedRun(runDirectory, { out, err, into });
  const rest = theirs.move();
  return { stdout, stderr, input, attended, [Symbol.asyncDispose]: () => rest.disposeAsync() };
}

/** Creates the pipes that are missing. The run's user owns them, so that it can reopen its streams by path. */
async function makePipes(runDirectory: string, names: readonly string[], account: Account | undefined): Promise<void> {
  const paths = names.map((name) => join(runDirectory, name));
  const existing = await Promise.all(
    paths.map((path) =>
      lstat(path).then(
        () => true,
        () => false,
      ),
    ),
  );
  const missing = paths.filter((_, i) => !existing[i]);
  if (missing.length > 0) await runProgram("mkfifo", ["--", ...missing], { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() } });
  for (const path of missing) await chmod(path, 0o600);
  if (account !== undefined) for (const path of paths) await chown(path, account.uid, account.gid);
}
