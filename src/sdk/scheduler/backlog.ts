/** Tracks the events that are queued for a slow reader. The backlog ends when the reader has consumed the last of them. */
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
