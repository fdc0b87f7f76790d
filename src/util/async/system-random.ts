import { randomFillSync } from "node:crypto";
import type { Random } from "../base/random.ts";

/** Asking the system takes far longer than the bytes, so they are drawn ahead. None is given out twice. */
const ahead = Buffer.alloc(8 * 1024);
let used = ahead.length;

function draw(bytes: number): Buffer {
  if (bytes > ahead.length) return randomFillSync(Buffer.alloc(bytes));
  if (used + bytes > ahead.length) {
    randomFillSync(ahead);
    used = 0;
  }
  return ahead.subarray(used, (used += bytes));
}

/** The operating system's randomness. */
export const systemRandom: Random = {
  hex: (bytes) => draw(bytes).toString("hex"),
  uniform: () => draw(4).readUInt32BE() / 0x1_0000_0000,
};
