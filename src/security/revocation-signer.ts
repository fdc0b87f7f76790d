import { createHmac, createSecretKey, timingSafeEqual } from "node:crypto";
import type { RevocationSigner } from "../core/interfaces/revocations.ts";

const PROOF_BYTES = 16;

export function revocationSigner(keyBytes: Uint8Array): RevocationSigner {
  const key = createSecretKey(keyBytes);
  const sign = (text: string): Uint8Array => createHmac("sha256", key).update(text).digest().subarray(0, PROOF_BYTES);
  return { sign, verify: (text, proof) => proof.length === PROOF_BYTES && timingSafeEqual(sign(text), proof) };
}
