/** Decodes text files. A file is in UTF-8, unless its byte order mark indicates UTF-16. The mark is not part of the text. */
import { isUtf8 } from "node:buffer";
import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js";
import { MesarchError } from "../base/errors.ts";

/** Replaces invalid bytes with U+FFFD. Use it for formats in which one bad line leaves the others usable. */
export function decodeTextLossily(bytes: Uint8Array): string {
  return legacyHookDecode(bytes);
}

/** Throws `invalid`, with the number of the line, if the file has another encoding or is no text. */
export function decodeTextFile(bytes: Uint8Array): string {
  const text = decodeTextLossily(bytes);
  const nul = text.indexOf("\0");
  if (nul !== -1) throw notUtf8(text, nul, "a NUL character, so the file is binary, or UTF-16 without a byte order mark");
  const replaced = text.indexOf("\ufffd");
  // Valid UTF-8 may contain the replacement character itself.
  if (replaced !== -1 && !isUtf8(bytes)) throw notUtf8(text, replaced, "characters of another encoding");
  return text;
}

function notUtf8(text: string, index: number, found: string): MesarchError {
  const line = text.slice(0, index).split(/\r\n?|\n/).length;
  return new MesarchError("invalid", `it is not encoded in UTF-8: line ${line} has ${found}`);
}
