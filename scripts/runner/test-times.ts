/** How long test files take: each process adds lines to one list, which main.ts shows the longest of. */
import { appendFileSync, readFileSync } from "node:fs";

const list = process.env["TEST_TIMES"];

/** `seconds`: from its begin to its end. `busy`: of a processor. */
export function reportTimes(file: string, seconds: number, busy: number): void {
  if (list !== undefined) appendFileSync(list, `${[seconds.toFixed(1), busy.toFixed(1), file].join("\t")}\n`);
}

/** Of this process and of all that it started and that have ended; where there is no /proc, only its own. */
export function processorSeconds(): number {
  try {
    // Times stand in hundredths of a second, behind the name, which may hold anything.
    const fields = readFileSync("/proc/self/stat", "latin1")
      .replace(/^.*\) /s, "")
      .split(" ");
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
  } catch {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000_000;
  }
}
