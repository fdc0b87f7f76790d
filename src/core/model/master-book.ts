/**
 * Which masters an agent or a client knows: those it was told of, and those that masters name. One that is named no more is
 * kept until there are too many: all others may be gone when it comes back.
 */
import { parseHostPort } from "./network/host-port.ts";

const MAX_LEARNED = 16;

export interface Turnover {
  readonly added: readonly string[];
  readonly dropped: readonly string[];
}

export class MasterBook {
  readonly #told: readonly string[];
  /** Named last stands last. */
  #learned: readonly string[] = [];

  /** Each as host:port. `known`: of an earlier life. */
  constructor(told: readonly string[], known: readonly string[]) {
    this.#told = [...new Set(told)];
    this.named(known);
  }

  get all(): readonly string[] {
    return [...this.#told, ...this.#learned];
  }

  get learned(): readonly string[] {
    return this.#learned;
  }

  /** What a master says that all masters are. */
  named(addresses: readonly string[]): Turnover {
    const before = this.#learned;
    const news = [...new Set(addresses)].filter((address) => !this.#told.includes(address) && parseHostPort(address) !== undefined);
    this.#learned = [...before.filter((address) => !news.includes(address)), ...news].slice(-MAX_LEARNED);
    return {
      added: this.#learned.filter((address) => !before.includes(address)),
      dropped: before.filter((address) => !this.#learned.includes(address)),
    };
  }
}
