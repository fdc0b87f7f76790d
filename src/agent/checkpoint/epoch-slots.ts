/**
 * Highest epoch obeyed and number of starts, in two slots written in turn (8.1). Each has its own block and was written
 * when the file was made, so that writing one cannot spoil the other and needs no space, or some of the reserve.
 *
 *     slot   length, checksum, serialised EpochSlot; zeros up to 4096 bytes
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { crc32 } from "node:zlib";
import type { Epoch } from "../../util/base/epoch.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import { EpochSlot } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { CheckpointDamaged } from "./errors.ts";
import type { Reserve } from "./reserve.ts";

const SLOT_BYTES = 4096;
/** Checksums start from it, so that zeros are no slot. */
const SEED = 0x45504f43;

export class EpochSlots implements AsyncDisposable {
  readonly #file: FileHandle;
  readonly #reserve: Reserve;
  #slot: EpochSlot;

  private constructor(file: FileHandle, reserve: Reserve, slot: EpochSlot) {
    this.#file = file;
    this.#reserve = reserve;
    this.#slot = slot;
  }

  /** Opens or makes the file, and counts this start. Rejects with `CheckpointDamaged` or a system error. */
  static async open(path: string, reserve: Reserve, recordedStarts: number = 0): Promise<EpochSlots> {
    const { O_RDWR, O_DSYNC } = constants;
    const file = await open(path, O_RDWR | O_DSYNC).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      return undefined;
    });
    if (file === undefined) {
      await replaceFile(path, Buffer.concat([encodeSlot(EpochSlot.fromPartial({})), Buffer.alloc(SLOT_BYTES)]), { mode: 0o600, isDurable: true });
      return EpochSlots.open(path, reserve, recordedStarts);
    }
    try {
      const slots = new EpochSlots(file, reserve, await newest(path, file));
      await slots.#write({ starts: Math.max(slots.#slot.starts, recordedStarts) + 1 });
      return slots;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  get starts(): number {
    return this.#slot.starts;
  }

  get epoch(): Epoch {
    return this.#slot.epoch ?? { generation: 0, revision: 0 };
  }

  /** Durable when it resolves. */
  async store(epoch: Epoch): Promise<void> {
    await this.#write({ epoch: { generation: epoch.generation, revision: epoch.revision } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close();
  }

  async #write(change: Partial<EpochSlot>): Promise<void> {
    const next = { ...this.#slot, ...change, serial: this.#slot.serial + 1 };
    const bytes = encodeSlot(next);
    await this.#reserve.spend(async () => void (await this.#file.write(bytes, 0, bytes.length, (next.serial % 2) * SLOT_BYTES)));
    this.#slot = next;
  }
}

async function newest(path: string, file: FileHandle): Promise<EpochSlot> {
  const { buffer } = await file.read(Buffer.alloc(2 * SLOT_BYTES), 0, 2 * SLOT_BYTES, 0);
  const sound = [0, SLOT_BYTES].flatMap((at) => decodeSlot(buffer.subarray(at, at + SLOT_BYTES)) ?? []);
  const [first, second] = sound;
  if (first === undefined) throw new CheckpointDamaged(path, "neither of its slots is readable");
  return second !== undefined && second.serial > first.serial ? second : first;
}

function encodeSlot(slot: EpochSlot): Buffer {
  const body = EpochSlot.encode(slot).finish();
  const bytes = Buffer.alloc(SLOT_BYTES);
  bytes.writeUInt32BE(body.length, 0);
  bytes.writeUInt32BE(crc32(body, SEED), 4);
  bytes.set(body, 8);
  return bytes;
}

/** Undefined for a slot that was never written, or not to its end. */
function decodeSlot(bytes: Buffer): EpochSlot | undefined {
  const length = bytes.readUInt32BE(0);
  if (length > SLOT_BYTES - 8) return undefined;
  const body = bytes.subarray(8, 8 + length);
  return bytes.readUInt32BE(4) === crc32(body, SEED) ? EpochSlot.decode(body) : undefined;
}
