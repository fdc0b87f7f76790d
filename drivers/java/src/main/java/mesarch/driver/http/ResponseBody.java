package mesarch.driver.http;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;

/** A response body, either chunked or of a fixed length. */
final class ResponseBody extends InputStream {
  private final InputStream in;
  private boolean hasMoreChunks;
  private boolean isFirstChunk = true;
  private int remaining;

  ResponseBody(InputStream in, boolean isChunked, int length) {
    this.in = in;
    this.hasMoreChunks = isChunked;
    this.remaining = isChunked ? 0 : length;
  }

  @Override
  public int read() throws IOException {
    byte[] one = new byte[1];
    return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
  }

  @Override
  public int read(byte[] buffer, int offset, int length) throws IOException {
    if (remaining == 0 && hasMoreChunks) startChunk();
    if (remaining == 0) return -1;
    int count = in.read(buffer, offset, Math.min(length, remaining));
    if (count < 0) throw new EOFException("the connection was closed");
    remaining -= count;
    return count;
  }

  private void startChunk() throws IOException {
    if (!isFirstChunk) Streams.line(in);
    isFirstChunk = false;
    remaining = Streams.length(Streams.line(in).split(";", -1)[0], 16, Integer.MAX_VALUE);
    hasMoreChunks = remaining > 0;
    if (!hasMoreChunks) Response.readHeaders(in);
  }
}
