/** An ext4 file system with a journal, in a sparse image, whose power can be cut, and which can hang or turn read-only. It needs root. */
import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename } from "node:path";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../src/util/programs/run-program.ts";
import { eventually } from "../time/eventually.ts";
import { missingProgram } from "./host-programs.ts";
import { SmallDisk } from "./small-disk.ts";

/** EXT4_IOC_SHUTDOWN, without a flush of the data or the journal. The comparison keeps it away from every other file system. */
const SHUT_DOWN = `open(my $directory, "<", $ARGV[0]) or die $!;
  (stat $directory)[0] == (stat $ARGV[1])[6] or die "$ARGV[0] is not on $ARGV[1]";
  my $flags = pack("I", 2);
  ioctl($directory, 0x8004587D, $flags) or die $!`;

/** The exit code 1 means that errors were corrected. */
const REPAIR = 'e2fsck -y "$0" || [ $? = 1 ]';

async function run(program: string, args: readonly string[]): Promise<string> {
  return (await runProgram(program, args, { timeoutMs: TOOL_TIMEOUT_MS })).stdout;
}

export class JournaledDisk {
  readonly #directory: string;
  readonly #image: string;
  readonly #mebibytes: number;
  #isFormatted = false;
  #device: string | undefined;
  #isFrozen = false;

  /** For `test.skipIf`. */
  static get missing(): string | undefined {
    return SmallDisk.missingExt4 ?? missingProgram("perl", "losetup");
  }

  constructor(directory: string, mebibytes: number) {
    this.#directory = directory;
    this.#image = `${directory}.ext4`;
    this.#mebibytes = mebibytes;
  }

  /** Like a boot, this replays the journal, and repairs a file system in which the kernel has found an error. */
  async mount(): Promise<void> {
    if (this.#device !== undefined) return;
    const format = ["-q", "-b", "4096", "-J", "size=16", "-E", "lazy_journal_init=1", this.#image, `${this.#mebibytes}M`];
    if (this.#isFormatted) await run("sh", ["-c", REPAIR, this.#image]);
    else await run("mkfs.ext4", format);
    this.#isFormatted = true;
    const device = (await run("losetup", ["--find", "--show", this.#image])).trim();
    // A device that is detached while it is mounted is freed with its last mount.
    await run("mount", ["-o", "noinit_itable,errors=remount-ro", device, this.#directory]).finally(() => run("losetup", ["--detach", device]));
    this.#device = device;
  }

  /** Every write that has not been synced is lost, and all further I/O fails. */
  async cutPower(): Promise<void> {
    if (this.#device !== undefined) await run("perl", ["-e", SHUT_DOWN, this.#directory, this.#device]);
  }

  /** Every write waits until `thaw`. */
  async freeze(): Promise<void> {
    if (this.#device === undefined || statSync(this.#directory).dev !== statSync(this.#device).rdev)
      throw new Error(`${this.#directory} is not mounted`);
    this.#isFrozen = true;
    await run("fsfreeze", ["--freeze", this.#directory]);
  }

  async thaw(): Promise<void> {
    if (this.#isFrozen) await run("fsfreeze", ["--unfreeze", this.#directory]);
    this.#isFrozen = false;
  }

  /** The kernel finds an error, as on a failing device. */
  async turnReadOnly(): Promise<void> {
    await writeFile(`/sys/fs/ext4/${basename(this.#device!)}/trigger_fs_error`, "a test");
  }

  /** Waits until the images on this disk are released, because Btrfs does not mount one file system from two devices. */
  async unmount(): Promise<void> {
    if (this.#device === undefined) return;
    const number = (await run("mountpoint", ["--fs-devno", this.#directory])).trim();
    // Other mount namespaces can keep the device. Its cached metadata must not reach the image after the next mount.
    await run("sync", [this.#device]);
    this.abandon();
    const backingDevices = async (): Promise<string[]> => (await run("losetup", ["--noheadings", "--output", "BACK-MAJ:MIN"])).split(/\s+/);
    await eventually(`the release of the images in ${this.#directory}`, async () => !(await backingDevices()).includes(number));
  }

  /** For a process that exits. */
  abandon(): void {
    if (this.#isFrozen) spawnSync("fsfreeze", ["--unfreeze", this.#directory]);
    this.#isFrozen = false;
    if (this.#device !== undefined) spawnSync("umount", ["--lazy", this.#directory]);
    this.#device = undefined;
  }
}
