/**
 * Text from elsewhere in protocol fields with an alphabet: gRPC metadata and HTTP headers hold printable ASCII, and what
 * writes them throws for anything else, in the middle of a reply, where nobody expects it. All such text goes through here.
 */

/** Beyond it the headers of a reply are too large for many a client, which then hears nothing but a broken stream. */
const MAX_LENGTH = 1_000;

/** What can be encoded at all: no half of a surrogate pair, and bounded. For fields that the transport encodes itself. */
export function encodableText(text: string): string {
  return (text.length <= MAX_LENGTH ? text : `${text.slice(0, MAX_LENGTH)}…`).toWellFormed();
}

/** Percent-encoded as in a URL. */
export function toHeaderText(text: string): string {
  return encodeURIComponent(encodableText(text));
}

/** The inverse; what was never encoded stays as it is. */
export function fromHeaderText(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
