/** How many open requests and connections an HAProxy worker can afford on this host. */
import { totalmem } from "node:os";
import { openFileLimit } from "../util/files/open-files.ts";

export const MAX_DESCRIPTORS = 100_000;
/** The rest is for idle connections, which belong to no owner. */
export const USABLE_DESCRIPTORS = 0.9;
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
export function hostLimits(): HostLimits {
  return { descriptors: openFileLimit(), memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity) };
}
