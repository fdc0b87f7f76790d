/** Measures the steps of the leader in this process. It uses CPU time, so that other load on the machine has no effect. */
import { MasterMachine } from "../../../src/core/master/machine.ts";

/** The longest step for each kind of input, in milliseconds. */
export type LongestSteps = Readonly<Record<string, number>>;

let longestMs: Record<string, number> = {};
let isMeasuring = false;

/** Returns the longest steps since the previous call. The first call starts the measurement. */
export function longestSteps(): LongestSteps {
  if (!isMeasuring) startMeasuring();
  const longest = longestMs;
  longestMs = {};
  return longest;
}

function startMeasuring(): void {
  isMeasuring = true;
  const { step } = MasterMachine.prototype;
  MasterMachine.prototype.step = function (...args) {
    const before = process.threadCpuUsage();
    try {
      return step.apply(this, args);
    } finally {
      const { user, system } = process.threadCpuUsage(before);
      const [{ kind }] = args;
      longestMs[kind] = Math.max(longestMs[kind] ?? 0, (user + system) / 1_000);
    }
  };
}
