/** Proves with a small file that a disk takes writes (8.17). */
import { constants, readFileSync } from "node:fs";
import { open, realpath, stat } from "node:fs/promises";
import { basename } from "node:path";
import type { DiskProbe } from "../../core/interfaces/disk-probe.ts";
import { mountContaining, readMounts } from "../../util/files/mount-points.ts";
import type { PastProcess } from "../../wire/gen/mesarch/v1/agents.ts";
import { workPaths } from "./paths.ts";
import { encodeHistory } from "./process-history.ts";

const BLOCK = Buffer.alloc(4096);
const { O_CREAT, O_DIRECTORY, O_DSYNC, O_WRONLY } = constants;
/** Node does not define it. Other systems than Linux refuse to open a directory for writing, which is no disk error. */
const O_TMPFILE = 0o20000000 | O_DIRECTORY;
/** The column of completed writes in the kernel's statistics of a block device. */
const WRITES_COLUMN = 4;

export class FileDiskProbe implements DiskProbe {
  readonly workDirectory: string;
  /** By directory: the file with its device's statistics. It is looked up while the disk works. */
  readonly #statistics = new Map<string, string | undefined>();
  #workDevice: number | undefined;
  readonly #historyAt: (diskChecks: number) => readonly PastProcess[];
  #diskChecks: number = 0;

  constructor(workDirectory: string, historyAt: (diskChecks: number) => readonly PastProcess[] = () => []) {
    this.workDirectory = workDirectory;
    this.#historyAt = historyAt;
  }

  /** The completed checks of the work directory. */
  get diskChecks(): number {
    return this.#diskChecks;
  }

  async write(directory: string): Promise<void> {
    const { dev: device } = await stat(directory);
    const isWorkDirectory = directory === this.workDirectory;
    if (!this.#statistics.has(directory)) this.#statistics.set(directory, await statisticsFileOf(directory).catch(() => undefined));
    if (isWorkDirectory) this.#workDevice = device;
    else if (device === this.#workDevice) return;
    // Overwriting needs no free space. The root of a MOUNT disk belongs to a task, so the file there has no name.
    const [name, flags] = isWorkDirectory ? [workPaths(directory).diskCheck, O_CREAT] : [directory, O_TMPFILE];
    await using file = await open(name, flags | O_WRONLY | O_DSYNC, 0o600);
    const diskChecks = this.#diskChecks + 1;
    await file.write(isWorkDirectory ? encodeHistory(this.#historyAt(diskChecks), BLOCK.length) : BLOCK, 0, BLOCK.length, 0);
    if (isWorkDirectory) this.#diskChecks = diskChecks;
  }

  completedWrites(directory: string): number | undefined {
    const file = this.#statistics.get(directory);
    try {
      return file === undefined ? undefined : Number(readFileSync(file, "latin1").trim().split(/\s+/)[WRITES_COLUMN]);
    } catch {
      return undefined;
    }
  }
}

/** The device number of a file does not name a block device on Btrfs, so the source of the mount is used where it is one. */
async function statisticsFileOf(directory: string): Promise<string | undefined> {
  const { device = "0:", source = "" } = mountContaining(await readMounts(), await realpath(directory)) ?? {};
  if (!device.startsWith("0:")) return `/sys/dev/block/${device}/stat`;
  return source.startsWith("/dev/") ? `/sys/class/block/${basename(await realpath(source))}/stat` : undefined;
}
