/** Sends a signal to a program under the runtime. The runtime itself would forward it to one process only, and SIGKILL to none. */
import { setTimeout as pause } from "node:timers/promises";
import { SIGKILL } from "../../../core/model/containers/signals.ts";
import { members } from "../cgroups/hierarchies.ts";
import { childrenOf, identify, isRunning, type ProcessIdentity, signalGroup, signalProcess } from "../host/process-identity.ts";
import { readFirstPid, readProgram, runtimeFiles, type RuntimeProgram } from "./runtime-files.ts";

const [PID_POLLS, PID_POLL_MS] = [50, 10];

/** Signals the program's process group, as for a plain run. Returns false if the run has no such program yet, or no longer. */
export async function signalProgram(runDirectory: string, signal: number, wait: (ms: number) => Promise<void> = pause): Promise<boolean> {
  const program = await readProgram(runDirectory);
  if (program === undefined) return false;
  const files = runtimeFiles(runDirectory);
  let first = await readFirstPid(files);
  // The runtime writes the pid only after the program has started. SIGKILL does not wait for a runtime that may hang.
  for (let polls = 0; first === undefined && signal !== SIGKILL && polls < PID_POLLS; polls++) {
    await wait(PID_POLL_MS);
    first = await readFirstPid(files);
  }
  if (first === undefined) return false;
  // The runtime reaps the process shortly before it exits itself, so the pid may be free.
  if (program.kind !== "container" && !members(program.group).includes(first)) return false;
  const pid = program.hasInit ? childrenOf(first)[0] : first;
  const target = pid === undefined ? undefined : identify(pid);
  return target !== undefined && (program.sparesChildren ? signalProcess(target, signal) : signalGroup(target, signal));
}

/** Between a run's first process and its container there is at most a terminal's holder, a shell and the runtime. */
const MAX_SUPERVISORS = 4;

/** Returns the program's process, without its init. The recorded pid counts only while it descends from `supervisor`, because pids are reused. */
export async function findProgram(
  runDirectory: string,
  { hasInit }: RuntimeProgram,
  supervisor: ProcessIdentity,
): Promise<ProcessIdentity | undefined> {
  const first = await readFirstPid(runtimeFiles(runDirectory));
  if (first === undefined || !isRunning(supervisor)) return undefined;
  let level = [supervisor.pid];
  for (let depth = 0; depth < MAX_SUPERVISORS && !level.includes(first); depth++) level = level.flatMap(childrenOf);
  const pid = !level.includes(first) ? undefined : hasInit ? childrenOf(first)[0] : first;
  return pid === undefined ? undefined : identify(pid);
}
