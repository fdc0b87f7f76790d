/** Measures the helper processes that an agent runs for its tasks. */
import { UNTIL_WE_END } from "./prober.ts";
import { commandLine, descendants, proportionalMb } from "./processes.ts";

const PROGRAM = UNTIL_WE_END.split(" ")[1];

/** Returns the memory of the agent's descendants, excluding the task commands (which run `UNTIL_WE_END`). */
export function helperProcessesMb(agent: number): number {
  return descendants(agent)
    .filter((pid) => commandLine(pid)[0] !== PROGRAM)
    .reduce((sum, pid) => sum + proportionalMb(pid), 0);
}
