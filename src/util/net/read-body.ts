export interface BoundedBody {
  /** At most `maxBytes` bytes. */
  readonly bytes: Buffer;
  /** Whether the body is longer than that. */
  readonly isTruncated: boolean;
}

/**
 * Reads an HTTP body or another stream, and stops as soon as it exceeds `maxBytes`. Stopping destroys a Node stream, and so closes its
 * connection. Pass `stream.iterator({ destroyOnReturn: false })` to keep it open. Rejects with the stream's error.
 */
export async function readBody(body: AsyncIterable<Uint8Array>, maxBytes: number): Promise<BoundedBody> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > maxBytes) break;
  }
  return { bytes: Buffer.concat(chunks, Math.min(length, maxBytes)), isTruncated: length > maxBytes };
}
