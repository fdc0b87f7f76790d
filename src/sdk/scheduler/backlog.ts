/** Events that wait for a reader that fell behind, until it has taken the last of them. */
export class Backlog {
  readonly #over = Promise.withResolvers<void>();
  isOver = false;

  get over(): Promise<void> {
    return this.#over.promise;
  }

  end(): void {
    this.isOver = true;
    this.#over.resolve();
  }
}
