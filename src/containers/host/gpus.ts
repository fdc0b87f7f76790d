/** GPUs as whole devices, each for one run at a time. Which run has which is kept with the run, so that the next agent knows it. */
import { execFile } from "node:child_process";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { MesarchError } from "../../base/errors.ts";
import { makeDirectory } from "../../files/make-directory.ts";
import { replaceFile } from "../../files/replace-file.ts";

/** A character device. */
export interface Device {
  /** Below `/dev`. */
  readonly name: string;
  readonly major: number;
  readonly minor: number;
  /** Of a GPU, if its driver reports one. */
  readonly uuid?: string;
}

/** What a run may use of the devices that are given to single runs. */
export interface RunDevices {
  readonly own: readonly Device[];
  readonly withheld: readonly Device[];
}

export interface HostGpus {
  readonly gpus: readonly Device[];
  /** Those through which programs find and use any of them. */
  readonly control: readonly Device[];
}

/** In the directory of a run. */
const FILE = "gpus";
/** Has a directory for each GPU once the driver is loaded. */
const DRIVER = "/proc/driver/nvidia/gpus";
const CREATE_MS = 30_000;
const CONTROL = /^nvidia(?:ctl|-uvm|-uvm-tools|-modeset)$/;

/** By the numbers in their names. None where there is no such directory. */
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
export async function createGpuDevices(path = `${process.env["PATH"] ?? ""}:/usr/bin`): Promise<void> {
  for (const [program, ...words] of [
    ["nvidia-smi", "-L"],
    ["nvidia-modprobe", "-u", "-c", "0"],
  ] as const) {
    await promisify(execFile)(program, words, { env: { PATH: path }, timeout: CREATE_MS, killSignal: "SIGKILL" }).catch(() => {});
  }
}

/** By the minor number of the device. */
async function readUuids(driver: string): Promise<Map<number, string>> {
  const uuids = new Map<number, string>();
  for (const name of await readdir(driver).catch(() => [])) {
    const text = await readFile(join(driver, name, "information"), "latin1").catch(() => "");
    const [minor, uuid] = [/^Device Minor:[ \t]*(\d+)/m.exec(text)?.[1], /^GPU UUID:[ \t]*(GPU-[0-9a-f-]{36})/m.exec(text)?.[1]];
    if (minor !== undefined && uuid !== undefined) uuids.set(Number(minor), uuid);
  }
  return uuids;
}

/** As in its name; -1: it is no GPU. */
export function numberOf({ name }: Device): number {
  return Number(/^nvidia(\d+)$/.exec(name)?.[1] ?? -1);
}

async function deviceAt(directory: string, name: string): Promise<Device | undefined> {
  const found = await stat(join(directory, name)).catch(() => undefined);
  if (found?.isCharacterDevice() !== true) return undefined;
  // As makedev(3) puts them together.
  const { rdev } = found;
  return { name, major: (rdev >> 8) & 0xfff, minor: (rdev & 0xff) | ((rdev >> 12) & 0xfff00) };
}

export class Gpus {
  readonly #all: HostGpus;
  readonly #offered: readonly Device[];
  readonly #holders = new Map<Device, string>();
  readonly #findAgain: () => Promise<HostGpus>;

  /** `offered`: those that runs can have. Nobody gets the others. `findAgain` finds the control devices that exist at a launch. */
  constructor(all: HostGpus, offered = all.gpus, findAgain = async (): Promise<HostGpus> => all) {
    this.#findAgain = findAgain;
    this.#all = all;
    this.#offered = offered;
  }

  /** False: they are only counted. */
  get areThere(): boolean {
    return this.#offered.length > 0;
  }

  /**
   * So many for this run from now on: those that it has, if they are enough. Rejects with `refused` where fewer are free, or with a
   * system error.
   */
  async give(runId: string, runDirectory: string, count: number): Promise<RunDevices> {
    const before = this.#of(runId);
    if (this.areThere && before.length !== count) {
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

  /** What an earlier process gave to a run. False: nothing. */
  async recover(runId: string, runDirectory: string): Promise<boolean> {
    const names = (await readFile(join(runDirectory, FILE), "utf8").catch(() => "")).split(" ");
    for (const device of this.#offered) if (names.includes(device.name)) this.#holders.set(device, runId);
    return this.holds(runId);
  }

  holds(runId: string): boolean {
    return this.#of(runId).length > 0;
  }

  /** It has ended, or never began. */
  release(runId: string): void {
    for (const device of this.#of(runId)) this.#holders.delete(device);
  }

  #of(runId: string): Device[] {
    return this.#offered.filter((device) => this.#holders.get(device) === runId);
  }
}
