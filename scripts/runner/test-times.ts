/** Records the durations of test files. Each process appends to one list, and main.ts prints the slowest entries. */
import { appendFileSync, readFileSync } from "node:fs";

const list = process.env["TEST_TIMES"];

/** `seconds` is wall-clock time and `busy` is CPU time. */
export function reportTimes(file: string, seconds: number, busy: number): void {
  if (list !== undefined) appendFileSync(list, `${[seconds.toFixed(1), busy.toFixed(1), file].join("\t")}\n`);
}

/** Returns the CPU time of this process and its exited children. Without /proc, children are not included. */
export function processorSeconds(): number {
  try {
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
