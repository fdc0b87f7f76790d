/** Records the costs of the files that share a process, in the format of costs.ts. The script `measure` records the other files. */
import { appendFileSync, readFileSync } from "node:fs";

const { TEST_TIMES: table, TEST_CGROUP: controlGroup } = process.env;

/** Returns a function that records the time since this call. */
export function startTiming(file: string): () => void {
  const [began, busyBefore] = [performance.now(), processorSeconds()];
  return () => {
    if (table !== undefined) appendFileSync(table, `${[file, (performance.now() - began) / 1_000, processorSeconds() - busyBefore].join("\t")}\n`);
  };
}

/** Without a control group, only children that have exited are included. Without /proc, none is. */
function processorSeconds(): number {
  try {
    if (controlGroup !== undefined) return Number(/^usage_usec (\d+)/.exec(readFileSync(`${controlGroup}/cpu.stat`, "latin1"))![1]) / 1_000_000;
    // The times are in hundredths of a second. They follow the process name, which may contain any character.
    const fields = readFileSync("/proc/self/stat", "latin1")
      .replace(/^.*\) /s, "")
      .split(" ");
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
  } catch {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000_000;
  }
}
