package mesarch.driver.discovery;

import java.io.Closeable;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.security.cert.CertificateException;
import javax.net.ssl.SSLException;
import mesarch.driver.http.Address;
import mesarch.driver.http.Connection;
import mesarch.driver.http.Response;
import mesarch.driver.http.Security;
import mesarch.driver.runtime.Backoff;
import mesarch.driver.runtime.Log;
import mesarch.driver.runtime.Threads;
import mesarch.driver.wire.Fields;

/** Keeps a stream of LeaderView messages open to one master. */
final class MasterWatch implements Closeable {
  /** A master repeats its view every 5 s. */
  private static final int IDLE_TIMEOUT_MS = 15_000;
  /** The wait for the first response doubles up to this, because abandoned connections stay in a slow master's accept queue. */
  private static final int MAX_RESPONSE_TIMEOUT_MS = 60_000;

  private final Address address;
  private final Security security;
  private final LeaderTracker tracker;
  private final Thread thread;
  private volatile Connection connection;
  private int responseTimeoutMs = IDLE_TIMEOUT_MS;

  MasterWatch(Address address, Security security, LeaderTracker tracker) {
    this.address = address;
    this.security = security;
    this.tracker = tracker;
    this.thread = Threads.start("watch-" + address, this::run);
  }

  @Override
  public void close() {
    thread.interrupt();
    Connection current = connection;
    if (current != null) current.close();
  }

  private void run() throws InterruptedException {
    for (Backoff backoff = new Backoff(); ; Thread.sleep(backoff.nextMs())) {
      try (Connection opened = new Connection(address, security, responseTimeoutMs)) {
        connection = opened;
        if (Thread.interrupted()) return;
        Response response = requestViews(opened);
        while (response.status == 200) {
          tracker.onView(address, Fields.of(response.nextRecord()));
          backoff.reset();
        }
        onRejected(response.status, response.text());
      } catch (IOException | IllegalArgumentException e) {
        if (e instanceof SSLException && e.getCause() instanceof CertificateException) {
          tracker.onFailure(address, "its certificate is not trusted; check MESARCH_CA or MESARCH_IDENTITY (" + Log.describe(e) + ")", true);
        } else {
          tracker.onFailure(address, Log.describe(e), e instanceof UnknownHostException);
        }
      }
    }
  }

  private Response requestViews(Connection opened) throws IOException {
    try {
      Response response = opened.request("/mesarch/v1/leader", null);
      responseTimeoutMs = IDLE_TIMEOUT_MS;
      opened.setReadTimeout(IDLE_TIMEOUT_MS);
      return response;
    } catch (SocketTimeoutException e) {
      responseTimeoutMs = Math.min(2 * responseTimeoutMs, MAX_RESPONSE_TIMEOUT_MS);
      throw e;
    }
  }

  private void onRejected(int status, String text) {
    if (status == 404) tracker.onFailure(address, "not the HTTP port of a mesarch master", false);
    else if (text.startsWith("This port takes HTTPS only")) tracker.onFailure(address, "requires TLS; set MESARCH_CA or MESARCH_IDENTITY", true);
    else tracker.onFailure(address, text, status == 401 || status == 403);
  }
}
