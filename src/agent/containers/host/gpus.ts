/** Assigns whole GPUs exclusively to runs. The assignment is stored in the run's directory, so that it survives an agent restart. */
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { runProgram } from "../../../util/programs/run-program.ts";

/** A character device. */
export interface Device {
  /** The path relative to `/dev`. */
  readonly name: string;
  readonly major: number;
  readonly minor: number;
  /** The UUID of a GPU, if its driver reports one. */
  readonly uuid?: string;
}

/** The exclusively assigned devices that a run may use (`own`) and may not use (`withheld`). */
export interface RunDevices {
  readonly own: readonly Device[];
  readonly withheld: readonly Device[];
}

export interface HostGpus {
  readonly gpus: readonly Device[];
  /** The control devices that programs need to find and use any GPU. */
  readonly control: readonly Device[];
}

/** The file in a run's directory that lists its GPUs. */
const FILE = "gpus";
/** Has a directory for each GPU once the driver is loaded. */
const DRIVER = "/proc/driver/nvidia/gpus";
const CREATE_MS = 30_000;
const CONTROL = /^nvidia(?:ctl|-uvm|-uvm-tools|-modeset)$/;

/** Returns the GPUs sorted by the numbers in their names. A missing directory has none. */
export async function findGpus(directory = "/dev", driver = DRIVER): Promise<HostGpus> {
  const names = (await readdir(directory).catch(() => [])).filter((name) => name.startsWith("nvidia"));
  const found = await Promise.all(names.map((name) => deviceAt(directory, name)));
  const devices = found.filter((device) => device !== undefined).toSorted((a, b) => numberOf(a) - numberOf(b));
  const uuids = await readUuids(driver);
  const withUuid = (device: Device): Device => (uuids.has(device.minor) ? { ...device, uuid: uuids.get(device.minor)! } : device);
  return { gpus: devices.filter((device) => numberOf(device) >= 0).map(withUuid), control: devices.filter(({ name }) => CONTROL.test(name)) };
}

/**
 * NVIDIA's device files are created on first use, so they are often missing after a boot. Listing the GPUs creates theirs, and
 * `nvidia-modprobe` those of unified memory, which CUDA needs. A host without these programs is left as it is.
 */
export async function createGpuDevices(path = searchPath()): Promise<void> {
  for (const [program, ...args] of [
    ["nvidia-smi", "-L"],
    ["nvidia-modprobe", "-u", "-c", "0"],
  ] as const) {
    await runProgram(program, args, { env: { PATH: path }, timeoutMs: CREATE_MS }).catch(() => {});
  }
}

/** Returns the UUIDs by minor device number. */
async function readUuids(driver: string): Promise<Map<number, string>> {
  const uuids = new Map<number, string>();
  for (const name of await readdir(driver).catch(() => [])) {
    const text = await readFile(join(driver, name, "information"), "latin1").catch(() => "");
    const [minor, uuid] = [/^Device Minor:[ \t]*(\d+)/m.exec(text)?.[1], /^GPU UUID:[ \t]*(GPU-[0-9a-f-]{36})/m.exec(text)?.[1]];
    if (minor !== undefined && uuid !== undefined) uuids.set(Number(minor), uuid);
  }
  return uuids;
}

/** Returns the number in a GPU's device name, or -1 if the device is not a GPU. */
export function numberOf({ name }: Device): number {
  return Number(/^nvidia(\d+)$/.exec(name)?.[1] ?? -1);
}

async function deviceAt(directory: string, name: string): Promise<Device | undefined> {
  const found = await stat(join(directory, name)).catch(() => undefined);
  if (found?.isCharacterDevice() !== true) return undefined;
  // Decodes the format of makedev(3).
  const { rdev } = found;
  return { name, major: (rdev >> 8) & 0xfff, minor: (rdev & 0xff) | ((rdev >> 12) & 0xfff00) };
}

export class Gpus {
  readonly #all: HostGpus;
  readonly #offered: readonly Device[];
  readonly #holders = new Map<Device, string>();
  readonly #findAgain: () => Promise<HostGpus>;

  /** Only the `offered` GPUs are assigned to runs. `findAgain` finds the control devices that exist at a launch. */
  constructor(all: HostGpus, offered = all.gpus, findAgain = async (): Promise<HostGpus> => all) {
    this.#findAgain = findAgain;
    this.#all = all;
    this.#offered = offered;
  }

  /** If false, GPUs are only accounted for, and no devices are assigned. */
  get hasDevices(): boolean {
    return this.#offered.length > 0;
  }

  /**
   * Sets the number of GPUs assigned to the run, preferring those that it already has. Rejects with `refused` if too few are free, or
   * with a system error.
   */
  async assign(runId: string, runDirectory: string, count: number): Promise<RunDevices> {
    const before = this.#of(runId);
    if (this.hasDevices && before.length !== count) {
      const own = [...before, ...this.#offered.filter((device) => !this.#holders.has(device))].slice(0, count);
      if (own.length < count) throw new MesarchError("refused", `it needs ${count} GPUs, but only ${own.length} are free on this host`);
      this.release(runId);
      for (const device of own) this.#holders.set(device, runId);
      await makeDirectory(runDirectory, 0o700);
      await replaceFile(join(runDirectory, FILE), own.map(({ name }) => name).join(" "), { mode: 0o600 });
    }
    const own = this.#of(runId);
    const withheld = this.#all.gpus.filter((device) => !own.includes(device));
    return own.length === 0 ? { own, withheld } : { own: [...own, ...(await this.#findAgain()).control], withheld };
  }

  /** Restores the assignment that an earlier agent process stored. Returns false if the run has no GPUs. */
  async recover(runId: string, runDirectory: string): Promise<boolean> {
    const names = (await readFile(join(runDirectory, FILE), "utf8").catch(() => "")).split(" ");
    for (const device of this.#offered) if (names.includes(device.name)) this.#holders.set(device, runId);
    return this.holds(runId);
  }

  holds(runId: string): boolean {
    return this.#of(runId).length > 0;
  }

  /** Frees the GPUs of a run that has ended or never started. */
  release(runId: string): void {
    for (const device of this.#of(runId)) this.#holders.delete(device);
  }

  #of(runId: string): Device[] {
    return this.#offered.filter((device) => this.#holders.get(device) === runId);
  }
}
