/** Writes to a streaming response, so that each write stays one HTTP chunk. Some clients of Mesos take a chunk for an event. */
import type { Socket } from "node:net";

export interface ChunkedResponse {
  write(chunk: Uint8Array): boolean;
  /** Null while earlier responses on the connection are still being sent. */
  readonly socket: Pick<Socket, "cork" | "uncork" | "writableCorked" | "destroySoon"> | null;
}

/** Returns false if the caller should wait for `drain`. The chunks of one tick still leave in one system call. */
export function writeChunk(response: ChunkedResponse, chunk: Uint8Array): boolean {
  const { socket } = response;
  // If the socket is not corked, Node corks the response, which merges all writes of this tick into one chunk.
  if (socket?.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => socket.uncork());
  }
  return response.write(chunk);
}
