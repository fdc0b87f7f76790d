/** How many open requests and connections an HAProxy worker can afford on this host. */
import { readFile } from "node:fs/promises";
import { totalmem } from "node:os";

export const MAX_DESCRIPTORS = 100_000;
/** The rest is for idle connections, which belong to no owner. */
const USABLE_DESCRIPTORS = 0.9;
const USABLE_MEMORY = 0.5;

export interface HostLimits {
  readonly descriptors: number;
  readonly memoryBytes: number;
}

/** A request has a descriptor for each side, and a full buffer for each direction if it is stalled. */
export function connectionCapacity({ descriptors, memoryBytes }: HostLimits, bufferBytes: number): number {
  return Math.floor(Math.min(USABLE_DESCRIPTORS * Math.min(descriptors, MAX_DESCRIPTORS), (USABLE_MEMORY * memoryBytes) / bufferBytes) / 2);
}

/** HAProxy inherits the limits of this process. */
export async function readHostLimits(): Promise<HostLimits> {
  const limits = await readFile("/proc/self/limits", "utf8").catch(() => "");
  const descriptors = Number(/^Max open files +\w+ +(\d+)/m.exec(limits)?.[1] ?? Infinity);
  return { descriptors, memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity) };
}
