/** Marks the revocations that a master sends, so that an agent can bring them back after a restore of etcd, but cannot invent one (1.13). */
import type { RevocationSigner } from "../../core/interfaces/revocations.ts";
import type { RecalledRevocations, Revocation } from "../../wire/gen/mesarch/v1/credentials.ts";

/** An agent can have a few proofs of an earlier key. Beyond these, its report is not examined further. */
const MAX_INVALID = 16;

export class RevocationProofs {
  readonly #sign: RevocationSigner;
  /** By text: the proofs of the current list, so that a change signs only its own entry. */
  #cache = new Map<string, Uint8Array>();

  constructor(sign: RevocationSigner) {
    this.#sign = sign;
  }

  ofTokenGeneration(clusterId: string, tokenGeneration: number): Uint8Array {
    return this.#sign.sign(generationText(clusterId, tokenGeneration));
  }

  withProofs(clusterId: string, entries: readonly Revocation[]): Revocation[] {
    const earlier = this.#cache;
    this.#cache = new Map();
    return entries.map((entry) => {
      const text = entryText(clusterId, entry);
      const proof = earlier.get(text) ?? this.#sign.sign(text);
      this.#cache.set(text, proof);
      return { ...entry, proof };
    });
  }

  /** Returns the part of an agent's report that a master of this cluster has sent. */
  verified(clusterId: string, { entries, tokenGeneration, proof }: RecalledRevocations): RecalledRevocations {
    const valid: Revocation[] = [];
    for (const [index, { id, principal, stamp, expiresMs, keepsCertificates, proof: own }] of entries.entries()) {
      if (index - valid.length > MAX_INVALID) break;
      const entry = { id, principal, stamp, expiresMs, keepsCertificates };
      if (own !== undefined && this.#sign.verify(entryText(clusterId, entry), own)) valid.push(entry);
    }
    const isProven = proof !== undefined && this.#sign.verify(generationText(clusterId, tokenGeneration), proof);
    return { entries: valid, tokenGeneration: isProven ? tokenGeneration : 0 };
  }
}

/** It lacks the time of expiry, which an agent shortens by itself. A later expiry revokes nothing more. */
function entryText(clusterId: string, { id, principal, stamp, keepsCertificates }: Revocation): string {
  return JSON.stringify([clusterId, id, principal, stamp, keepsCertificates]);
}

function generationText(clusterId: string, tokenGeneration: number): string {
  return JSON.stringify([clusterId, tokenGeneration]);
}
