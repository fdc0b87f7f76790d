/** Gives each write an identity. The data of a volume or a snapshot is the id of its last write, and 0 is empty data. */
export class Writes {
  /** By id. A branch is a run of writes, each of which follows the previous one. */
  readonly #branchOf = [{ parent: 0, tip: 0 }];

  /** Returns the data after one more write. */
  after(data: number): number {
    const id = this.#branchOf.length;
    const branch = data !== 0 && this.#branchOf[data]!.tip === data ? this.#branchOf[data]! : { parent: data, tip: id };
    branch.tip = id;
    this.#branchOf.push(branch);
    return id;
  }

  contains(data: number, write: number): boolean {
    for (let at = data; at >= write && at > 0; at = this.#branchOf[at]!.parent) if (this.#branchOf[at] === this.#branchOf[write]) return true;
    return write === 0;
  }
}
