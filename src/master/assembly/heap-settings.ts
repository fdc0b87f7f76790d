/**
 * Tunes V8's garbage collector for a master, whose heap is large and long-lived. V8 reads these flags at each collection, so they
 * take effect in a running process. They apply to the whole process, so only the start of a master daemon sets them.
 */
import { setFlagsFromString } from "node:v8";

/** V8 does not keep its flags stable, and prints an error for an unknown one. These were measured with the V8 of Node 24. */
const MEASURED_V8_MAJOR = "13";

const FLAGS: readonly string[] = [
  // By default the heap may grow to four times its live data before a full collection.
  "--heap-growing-percent=50",
  // By default every 64 MB of new buffers start a full collection, during which each further buffer runs a marking step.
  // With a large heap, that stalls the event loop for long enough to cost the leadership.
  "--external-memory-accounted-in-global-limit",
];

/** Returns the flags to set. A flag among `nodeArguments`, with any value, is left as the operator gave it. */
export function heapFlags(v8Version: string, nodeArguments: readonly string[]): string[] {
  if (v8Version.split(".")[0] !== MEASURED_V8_MAJOR) return [];
  const given = new Set(nodeArguments.map(flagName));
  return FLAGS.filter((flag) => !given.has(flagName(flag)));
}

/** Node accepts neither flag in `NODE_OPTIONS`. The heap sizes that it accepts there remain the upper limits. */
export function applyHeapSettings(): void {
  for (const flag of heapFlags(process.versions.v8, process.execArgv)) setFlagsFromString(flag);
}

/** V8 treats `_` as `-`, and `--no-NAME` as a value of NAME. */
function flagName(argument: string): string {
  return argument.replaceAll("_", "-").replace(/^--?(no-?)?|=.*$/g, "");
}
