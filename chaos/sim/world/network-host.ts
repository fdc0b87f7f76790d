/** A simulated host's part of the cluster network. It outlives the host's agents. */
import type { Membership, NetworkHost } from "../../../src/core/interfaces/network-host.ts";
import type { SimProcess } from "./virtual-time.ts";

const APPLY_MS = 50;
/** 192.168.0.0 */
const FIRST_ENDPOINT = 0xc0a80000;

export class SimNetworkHost {
  membership: Membership | undefined;
  readonly #endpoint: number;

  /** Hosts are named a1, a2 and so on. */
  constructor(name: string) {
    this.#endpoint = FIRST_ENDPOINT + Number(name.slice(1));
  }

  /** As on a real host, each subnet has another key. */
  get publicKey(): string {
    return Buffer.alloc(32, `${this.#endpoint} ${this.membership?.subnet} `).toString("base64");
  }

  open({ clock }: SimProcess): NetworkHost {
    const currentKey = (): string => this.publicKey;
    return {
      get publicKey() {
        return currentKey();
      },
      endpoint: this.#endpoint,
      stored: this.membership,
      check: async () => {},
      checkIsolation: async () => {},
      apply: async (membership) => {
        await new Promise<void>((resolve) => clock.after(APPLY_MS, resolve));
        this.membership = membership;
      },
    };
  }
}
