package mesarch.driver.http;

import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.util.concurrent.TimeUnit;

/** A keep-alive connection for short requests, which is replaced after a failure or when it has been idle. */
public final class CallConnection implements Closeable {
  /** A server may be about to close a connection that was idle for longer, which would make a request's outcome unknown. */
  private static final long MAX_IDLE_NANOS = TimeUnit.SECONDS.toNanos(2);

  private final Address address;
  private final Security security;
  private final int readTimeoutMs;
  private Connection connection;
  private long lastUsedNanos;
  private boolean isClosed;

  public CallConnection(Address address, Security security, int readTimeoutMs) {
    this.address = address;
    this.security = security;
    this.readTimeoutMs = readTimeoutMs;
  }

  public synchronized Connection get() throws IOException {
    if (isClosed) throw new EOFException("the connection was closed");
    if (System.nanoTime() - lastUsedNanos > MAX_IDLE_NANOS) discard();
    if (connection == null) connection = new Connection(address, security, readTimeoutMs);
    lastUsedNanos = System.nanoTime();
    return connection;
  }

  public synchronized void discard() {
    if (connection != null) connection.close();
    connection = null;
  }

  @Override
  public synchronized void close() {
    isClosed = true;
    discard();
  }
}
