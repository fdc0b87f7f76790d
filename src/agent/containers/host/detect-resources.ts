import { availableParallelism, totalmem } from "node:os";
import { readFile, statfs } from "node:fs/promises";

/** What a host has to offer, in the units of Mesos. GPUs are found elsewhere: see gpus.ts. */
export interface HostResources {
  readonly cpus: number;
  /** Mebibytes. */
  readonly mem: number;
  /** Mebibytes. */
  readonly disk: number;
  readonly gpus: number;
}

const GIB = 1024;
/** As systemd has it for a service: one task alone cannot take them all. */
const SHARE_OF_PROCESSES = 0.15;

/**
 * Resources to offer where the operator declares none. As Mesos does, keeps back 1 GiB of memory and 5 GiB of the disk
 * that holds `workDirectory`, or half of it on a small host. Rejects with a system error if there is no such directory.
 */
export async function detectResources(workDirectory: string): Promise<HostResources> {
  const { bsize, blocks } = await statfs(workDirectory);
  const limit = process.constrainedMemory();
  const total = totalmem();
  // Without a limit some kernels report one larger than the host.
  const memory = limit > 0 && limit < total ? limit : total;
  return offerable({ cpus: availableParallelism(), memoryBytes: memory, diskBytes: bsize * blocks });
}

export function offerable(host: { cpus: number; memoryBytes: number; diskBytes: number }): HostResources {
  return { cpus: host.cpus, mem: keepBack(host.memoryBytes, 1 * GIB), disk: keepBack(host.diskBytes, 5 * GIB), gpus: 0 };
}

/** Processes and threads that one task may have where the operator says nothing. Undefined: the host does not tell what it can have. */
export async function processesPerTask(): Promise<number | undefined> {
  const bounds = ["pid_max", "threads-max"].map(async (name) => Number(await readFile(`/proc/sys/kernel/${name}`, "latin1")));
  return Promise.all(bounds).then(
    (most) => Math.floor(Math.min(...most) * SHARE_OF_PROCESSES),
    () => undefined,
  );
}

/** Whole mebibytes left of `bytes`. */
function keepBack(bytes: number, reserve: number): number {
  const size = Math.floor(bytes / 1024 / 1024);
  return size >= 2 * reserve ? size - reserve : Math.floor(size / 2);
}
