/** Sends a signal to a program under the runtime. The runtime itself would forward it to one process only, and SIGKILL to none. */
import { members } from "../cgroups/hierarchies.ts";
import { childrenOf, identify, signalGroup, signalProcess } from "../host/process-identity.ts";
import { readFirstPid, readProgram, runtimeFiles } from "./runtime-files.ts";

/** Signals the program's process group, as for a plain run. Returns false if the run has no such program yet, or no longer. */
export async function signalProgram(runDirectory: string, signal: number): Promise<boolean> {
  const program = await readProgram(runDirectory);
  const first = program && (await readFirstPid(runtimeFiles(runDirectory)));
  if (program === undefined || first === undefined) return false;
  // The runtime reaps the process shortly before it exits itself, so the pid may be free.
  if (program.kind !== "container" && !members(program.group).includes(first)) return false;
  const pid = program.hasInit ? childrenOf(first)[0] : first;
  const target = pid === undefined ? undefined : identify(pid);
  return target !== undefined && (program.sparesChildren ? signalProcess(target, signal) : signalGroup(target, signal));
}
