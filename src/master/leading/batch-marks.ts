/** Seals the marks that name batches (9.6), so that nobody can stop a cluster by claiming one that never was. */
import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from "node:crypto";
import { markText, newestMark, type UnsealedMark } from "../../core/master/state/lineage.ts";
import type { Tables } from "../../core/registry/tables.ts";
import type { BatchMark, HeadRecord } from "../../wire/gen/mesarch/v1/registry.ts";

const SEAL_BYTES = 16;

export class BatchMarks {
  readonly #tables: Tables;
  #head: HeadRecord | undefined;
  #newest: BatchMark | undefined;
  /** The registry's key, made ready once: that costs as much as the seal itself. */
  #key: { readonly bytes: Uint8Array; readonly ready: KeyObject } | undefined;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  /** Of the newest batch; made once for each, and only if anybody is told anything then. */
  newest(): BatchMark | undefined {
    const { head } = this.#tables;
    if (head !== this.#head) {
      const mark = newestMark(this.#tables);
      const seal = mark && this.#sealOf(mark);
      this.#newest = seal && { ...mark, seal };
      this.#head = head;
    }
    return this.#newest;
  }

  proves(mark: BatchMark): boolean {
    const seal = this.#sealOf(mark);
    return seal !== undefined && seal.length === mark.seal.length && timingSafeEqual(seal, mark.seal);
  }

  #sealOf(mark: UnsealedMark): Uint8Array | undefined {
    const bytes = this.#tables.meta?.lineage?.key;
    if (bytes === undefined || bytes.length === 0) return undefined;
    if (this.#key?.bytes !== bytes) this.#key = { bytes, ready: createSecretKey(bytes) };
    return createHmac("sha256", this.#key.ready).update(markText(mark)).digest().subarray(0, SEAL_BYTES);
  }
}
