/** Bounds the transfers of an agent in one direction, and shares them fairly. */
import { onAbort } from "../../util/async/abort.ts";

/** Complete transfers can take hours, so they have slots of their own and never delay the differences. */
const LIMITS = { complete: { total: 2, perPeer: 2 }, difference: { total: 6, perPeer: 3 } } as const;

interface Transfer {
  readonly kind: keyof typeof LIMITS;
  readonly peer: string;
  readonly begin: () => void;
}

/** Transfers begin in the order of their arrival, except that one peer cannot take every slot for differences. */
export class TransferSlots {
  readonly #waiting = new Set<Transfer>();
  readonly #running = new Set<Transfer>();

  /** Resolves when the transfer may begin. Its slot is released when the signal fires, which the caller must ensure. */
  acquire(kind: Transfer["kind"], peer: string, signal: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const transfer: Transfer = { kind, peer, begin: resolve };
    this.#waiting.add(transfer);
    onAbort(signal, () => {
      this.#waiting.delete(transfer);
      this.#running.delete(transfer);
      reject(signal.reason);
      this.#admit();
    });
    this.#admit();
    return promise;
  }

  #admit(): void {
    for (const transfer of this.#waiting) {
      const { total, perPeer } = LIMITS[transfer.kind];
      const running = [...this.#running].filter(({ kind }) => kind === transfer.kind);
      if (running.length >= total || running.filter(({ peer }) => peer === transfer.peer).length >= perPeer) continue;
      this.#waiting.delete(transfer);
      this.#running.add(transfer);
      transfer.begin();
    }
  }
}
