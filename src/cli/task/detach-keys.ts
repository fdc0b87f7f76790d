/** The keys that end an attachment and leave the task alone: Ctrl-P Ctrl-Q, as elsewhere. */
const [FIRST, SECOND] = [0x10, 0x11];

/** What is typed, until these keys come. The first of them waits for the next one. */
export async function* untilDetached(typed: AsyncIterable<Uint8Array>, onDetach: () => void): AsyncGenerator<Uint8Array, void> {
  let isHeld = false;
  for await (const chunk of typed) {
    const keys: Buffer = isHeld ? Buffer.concat([Buffer.of(FIRST), chunk]) : Buffer.from(chunk);
    const end = keys.indexOf(Buffer.of(FIRST, SECOND));
    if (end >= 0) {
      if (end > 0) yield keys.subarray(0, end);
      return onDetach();
    }
    isHeld = keys.at(-1) === FIRST;
    const ready = isHeld ? keys.subarray(0, -1) : keys;
    if (ready.length > 0) yield ready;
  }
}
