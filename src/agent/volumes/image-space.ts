/** Measures the mounted image of a set, and gives it the size and the blocks that image-size.ts decides on. */
import { stat, statfs } from "node:fs/promises";
import type { Space } from "../../core/interfaces/snapshot-store.ts";
import { usableBytes } from "../util/free-space.ts";
import * as btrfs from "./btrfs.ts";
import { type ImageFacts, type ImageLimits, nextAllocation, nextCut, nextSize, spareBytes } from "./image-size.ts";

/** A cut, or a step that has had no effect, is not repeated for this long. Some file systems cannot allocate. */
const PAUSE_MS = 600_000;

type Step = "cut" | "shrink" | "grow" | "allocate";

export interface ImageSpaceOptions {
  readonly file: string;
  readonly root: string;
  readonly limits: () => ImageLimits;
  readonly onProblem: (problem: unknown) => void;
}

export class ImageSpace {
  /** From the last measurement, with snapshots and metadata. */
  usedBytes = 0;
  /** From the last measurement: the host's disk can spare no more space. */
  isHostTight = false;
  /** From the last measurement: the reservation is not allocated, and the host's disk has no room for it. */
  lacksReservation = false;
  readonly #options: ImageSpaceOptions;
  readonly #pausedUntil = new Map<Step, number>();

  constructor(options: ImageSpaceOptions) {
    this.#options = options;
  }

  /** Whether the reservation has its blocks. The image need not be mounted. */
  async isAllocated(): Promise<boolean> {
    const { file, limits } = this.#options;
    return (await stat(file)).blocks * 512 >= limits().reservedBytes;
  }

  /** Room that neither the image's own blocks nor the host's disk provide counts neither as free nor towards the size. */
  async measure(): Promise<Space & { readonly isLimitedByHost: boolean }> {
    const { bytes, availableBytes, allocatedBytes, hostFreeBytes } = await this.#facts();
    const takenBytes = bytes - availableBytes;
    const ownBytes = allocatedBytes >= this.#options.limits().reservedBytes ? Math.max(0, allocatedBytes - takenBytes) : 0;
    const freeBytes = Math.min(availableBytes, ownBytes + Math.max(0, hostFreeBytes));
    return { freeBytes, totalBytes: takenBytes + freeBytes, isLimitedByHost: freeBytes < availableBytes };
  }

  /** Starts no program if nothing needs to change. A step that fails is reported, and leaves a usable image. */
  async adjust({ mayMoveData }: { readonly mayMoveData: boolean }): Promise<void> {
    const { file, root } = this.#options;
    const limits = this.#options.limits();
    let facts = await this.#facts();
    const run = async (step: Step, bytes: number | undefined): Promise<void> => {
      if (bytes === undefined || performance.now() < (this.#pausedUntil.get(step) ?? 0)) return;
      await (step === "allocate" ? btrfs.allocateImage : btrfs.resizeFileSystem)(file, root, bytes).catch(this.#options.onProblem);
      facts = await this.#facts();
      const isDone = step === "allocate" ? facts.allocatedBytes >= bytes : facts.bytes === bytes;
      if (!isDone || step === "cut") this.#pausedUntil.set(step, performance.now() + PAUSE_MS);
    };
    if (mayMoveData) await run("cut", nextCut(facts, limits));
    const size = nextSize(facts, limits);
    await run((size ?? 0) > facts.bytes ? "grow" : "shrink", size);
    await run("allocate", nextAllocation(facts, limits));
  }

  /** For a change of the volumes' sizes. Rejects unless the file system has the new reservation. `adjust` does the rest. */
  async resize(bytes: number, isSmaller: boolean): Promise<void> {
    const { file, root } = this.#options;
    this.#pausedUntil.clear();
    if (isSmaller || (await this.#facts()).bytes < bytes) await btrfs.resizeFileSystem(file, root, bytes);
  }

  async #facts(): Promise<ImageFacts & { readonly availableBytes: number }> {
    const { file, root } = this.#options;
    const [{ blocks, bfree, bavail, bsize }, host, own] = await Promise.all([statfs(root), statfs(file), stat(file)]);
    this.usedBytes = (blocks - bfree) * bsize;
    const facts = {
      bytes: blocks * bsize,
      usedBytes: this.usedBytes,
      availableBytes: bavail * bsize,
      allocatedBytes: own.blocks * 512,
      hostFreeBytes: usableBytes(host),
      hostBytes: host.blocks * host.bsize,
    };
    this.isHostTight = spareBytes(facts) < 0;
    this.lacksReservation = this.#options.limits().reservedBytes - facts.allocatedBytes > Math.max(0, spareBytes(facts));
    return facts;
  }
}
