/** The backpressure events of a Node writable stream. */
interface Writable {
  on(event: "drain" | "close", callback: () => void): unknown;
  off(event: "drain" | "close", callback: () => void): unknown;
}

/** Resolves when the stream accepts more data or closes. */
export function drained(stream: Writable): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off("drain", done);
      stream.off("close", done);
      resolve();
    };
    stream.on("drain", done);
    stream.on("close", done);
  });
}
