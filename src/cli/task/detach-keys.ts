/** The key sequence that detaches and leaves the task running: Ctrl-P Ctrl-Q, as in Docker. */
const [FIRST, SECOND] = [0x10, 0x11];

/** Yields the input up to the detach sequence. A trailing Ctrl-P is buffered until the next key arrives. */
export async function* untilDetached(typed: AsyncIterable<Uint8Array>, onDetach: () => void): AsyncGenerator<Uint8Array, void> {
  let isBuffered = false;
  for await (const chunk of typed) {
    const keys: Buffer = isBuffered ? Buffer.concat([Buffer.of(FIRST), chunk]) : Buffer.from(chunk);
    const end = keys.indexOf(Buffer.of(FIRST, SECOND));
    if (end >= 0) {
      if (end > 0) yield keys.subarray(0, end);
      return onDetach();
    }
    isBuffered = keys.at(-1) === FIRST;
    const ready = isBuffered ? keys.subarray(0, -1) : keys;
    if (ready.length > 0) yield ready;
  }
}
