package mesarch.driver.scheduler;

import java.io.Closeable;
import java.util.ArrayList;
import java.util.List;
import mesarch.driver.runtime.Backoff;
import mesarch.driver.runtime.Threads;

/** Sends queued calls over the current subscription, and repeats them until each has a final response. */
final class CallSender implements Closeable {
  /** Receives a call that the master rejected, on the sender's thread. */
  interface Listener {
    void onRejected(Call call, String reason);
  }

  /** After a master denies the subscription, its stream usually ends with a more precise reason, such as a framework failover. */
  private static final long STREAM_END_WAIT_MS = 2_000;

  private final CallQueue queue = new CallQueue();
  private final Listener listener;
  private Subscription subscription;
  private boolean isClosed;

  CallSender(Listener listener) {
    this.listener = listener;
  }

  void start() {
    Threads.start("calls", this::run);
  }

  /** Returns false if the queue is full. */
  synchronized boolean enqueue(Call call) {
    notifyAll();
    return queue.add(call);
  }

  /** Null pauses the sender. */
  synchronized void use(Subscription current) {
    subscription = current;
    notifyAll();
  }

  /** Returns true if every call had its response in time. */
  synchronized boolean flush(long timeoutMs) {
    return Threads.await(this, timeoutMs, () -> isClosed || queue.isEmpty());
  }

  @Override
  public synchronized void close() {
    isClosed = true;
    notifyAll();
  }

  private void run() throws InterruptedException {
    Backoff backoff = new Backoff();
    while (true) {
      Subscription current;
      List<Call> batch;
      synchronized (this) {
        while (!isClosed && (subscription == null || queue.isEmpty())) wait();
        if (isClosed) return;
        current = subscription;
        batch = queue.nextBatch();
      }
      List<String> texts = new ArrayList<>();
      List<Outcome> outcomes = current.send(batch, texts);
      for (int i = 0; i < batch.size(); i++) {
        if (outcomes.get(i) == Outcome.REJECTED) listener.onRejected(batch.get(i), texts.get(i));
      }
      synchronized (this) {
        notifyAll();
        if (queue.settle(batch, outcomes)) backoff.reset();
        else if (!outcomes.contains(Outcome.NOT_SUBSCRIBED)) awaitChange(current, backoff.nextMs());
        else if (!awaitChange(current, STREAM_END_WAIT_MS)) current.close();
      }
    }
  }

  private boolean awaitChange(Subscription current, long timeoutMs) {
    return Threads.await(this, timeoutMs, () -> isClosed || subscription != current);
  }
}
