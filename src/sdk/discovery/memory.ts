/** What a client learns of masters, kept in a file for its next start. Of another cluster than the one it met nothing is kept or used. */
import { readRemembered, remember, type RememberedMasters } from "./remembered-masters.ts";
import { MasterBook } from "../../core/model/master-book.ts";

export class MastersMemory {
  /** Of an earlier life. */
  readonly earlier: RememberedMasters | undefined;
  readonly #path: string;
  readonly #told: readonly string[];
  #clusterId: string;
  #book: MasterBook;

  /** `told`: each as host:port. */
  constructor(path: string, told: readonly string[]) {
    this.#path = path;
    this.#told = told;
    this.earlier = readRemembered(path, this.#key);
    this.#clusterId = this.earlier?.clusterId ?? "";
    this.#book = new MasterBook(told, this.earlier?.masters ?? []);
  }

  /** What a master says that all masters of its cluster are. */
  named(clusterId: string, addresses: readonly string[]): void {
    if (clusterId === "") return;
    const isOther = clusterId !== this.#clusterId;
    if (isOther) this.#book = new MasterBook(this.#told, []);
    this.#clusterId = clusterId;
    const { added, dropped } = this.#book.named(addresses);
    if (isOther || added.length + dropped.length > 0) remember(this.#path, this.#key, { clusterId, masters: this.#book.learned });
  }

  /** In whatever order they were told. */
  get #key(): string {
    return this.#told.toSorted().join(",");
  }
}
