/** Measures a decoded message before anything else processes it, so that an oversized one is refused at a bounded cost (13.7). */
import { limits } from "./limits.ts";

export interface MessageSize {
  /** The fields that are set, and the entries of lists and maps, at any depth. */
  elements: number;
  /** The characters of strings and the bytes of binary fields. The encoded message is at least this long. */
  bytes: number;
}

/** Stops counting once there are more than `limits.infoElements` elements. */
export function measure(message: unknown): MessageSize {
  const size: MessageSize = { elements: 0, bytes: 0 };
  addSize(size, message);
  return size;
}

function addSize(size: MessageSize, value: unknown): void {
  if (typeof value === "string" || value instanceof Uint8Array) size.bytes += value.length;
  else if (Array.isArray(value)) {
    size.elements += value.length;
    for (let i = 0; i < value.length && size.elements <= limits.infoElements; i += 1) addSize(size, value[i]);
  } else if (typeof value === "object" && value !== null) {
    for (const field of Object.values(value)) {
      // Decoders add empty lists and maps for absent fields, so only scalars count by themselves.
      if (field === undefined) continue;
      if (typeof field !== "object") size.elements += 1;
      addSize(size, field);
    }
  }
}

/** Returns the reason to refuse a message with too many elements. `what` names it for the caller. */
export function elementsError(what: string, { elements }: MessageSize): string | undefined {
  if (elements <= limits.infoElements) return undefined;
  return `${what} has more than ${limits.infoElements} fields and list entries; pass long lists in a file`;
}

/** The same, and for a message that is certainly longer than `maxBytes`. */
export function sizeError(what: string, size: MessageSize, maxBytes: number): string | undefined {
  return size.bytes > maxBytes ? `${what} is larger than ${maxBytes} bytes` : elementsError(what, size);
}
