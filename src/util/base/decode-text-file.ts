/** Decodes text files in the encodings that editors and shells use on any system. */
import { MesarchError } from "./errors.ts";

/** Detects UTF-16 or UTF-8 from the first bytes. Throws for other encodings, which cannot be identified reliably. */
export function decodeTextFile(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const encoding =
    (first === 0xff && second === 0xfe) || second === 0 ? "utf-16le" : (first === 0xfe && second === 0xff) || first === 0 ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const lines = new TextDecoder(encoding).decode(bytes).split("\n");
    const line = lines.findIndex((each) => each.includes("\ufffd")) + 1;
    throw new MesarchError("invalid", `it is not encoded in UTF-8: line ${line} has characters of another encoding`);
  }
}
