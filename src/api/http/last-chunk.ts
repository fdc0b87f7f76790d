/**
 * Completes a relayed event stream with the last HTTP chunk if the leader could not send it. Some clients resubscribe only
 * after a complete response, and ignore a connection that merely closes.
 */

/** `response` is the raw bytes, including the headers. It passes through unchanged if it is not a subscription or stops inside a record. */
export async function* withLastChunk(response: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head = "";
  let chunks: ChunkTracker | undefined;
  try {
    for await (const part of response) {
      if (chunks !== undefined) chunks.read(part);
      else if (!head.includes("\r\n\r\n")) {
        head += part.toString("latin1");
        const end = head.indexOf("\r\n\r\n");
        if (end !== -1 && /\r\nmesos-stream-id:/i.test(head.slice(0, end))) {
          chunks = new ChunkTracker();
          chunks.read(Buffer.from(head.slice(end + 4), "latin1"));
        }
      }
      yield part;
    }
  } catch (error) {
    if (chunks === undefined) throw error;
  }
  if (chunks?.isBetween === true) yield Buffer.from("0\r\n\r\n");
}

/** Tracks the position in a chunked body. */
class ChunkTracker {
  /** The part of the chunk-size line that has been read. */
  #digits = "";
  /** The remaining bytes of the current chunk, including its CRLF. */
  #left = 0;
  #isLast = false;

  /** Whether the input stops at a chunk boundary before the last chunk. */
  get isBetween(): boolean {
    return !this.#isLast && this.#left === 0 && this.#digits === "";
  }

  read(part: Buffer): void {
    for (let at = 0; at < part.length && !this.#isLast;) {
      const taken = Math.min(this.#left, part.length - at);
      this.#left -= taken;
      at += taken;
      if (taken > 0) continue;
      const end = part.indexOf("\n", at);
      this.#digits += part.toString("latin1", at, end === -1 ? part.length : end);
      if (end === -1) return;
      at = end + 1;
      const size = Number.parseInt(this.#digits, 16);
      this.#digits = "";
      this.#isLast = size === 0;
      this.#left = size + 2;
    }
  }
}
