/**
 * Follows the ring of each HAProxy worker, and records the spans of its lines.
 *
 * A ring could also connect to the daemon. But HAProxy 2.6 then uses a whole core while the daemon is down, and a worker closes that
 * connection at a reload, before its last requests have ended.
 */
import { open } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import type { RoutingTable } from "../../frameworks/routing/table.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { delay, repeat } from "../../util/async/abort.ts";
import { systemClock } from "../../util/async/clock.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { MAX_SOCKET_PATH_BYTES } from "../haproxy/control.ts";
import { RING, SPAN_SOCKET } from "../haproxy/trace-rules.ts";
import { InstanceDirectory } from "./directory.ts";
import { parseLine } from "./lines.ts";
import { recordSpan, TracedRequests } from "./request-spans.ts";

const POLL_MS = 200;
const TURN_MS = 5;
/** After a read of fewer bytes, the next one waits. Otherwise each line would wake the daemon. */
const BATCH_BYTES = 16 * 1024;
const BATCH_MS = 100;
/** A connection keeps its worker alive, so that of an old worker is closed after this time. */
const OLD_WORKER_MS = 10_000;

export interface SpanOptions {
  readonly ingress: { readonly directory: string; readonly workerPid: number | undefined; readonly table: RoutingTable | undefined };
  readonly telemetry: Pick<Telemetry, "startSpan">;
  /** Called for each span for which there is no room. */
  readonly onDropped: () => void;
}

/** Resolves after the signal has fired, and the waiting spans have been recorded. */
export async function followSpans({ ingress, telemetry, onDropped }: SpanOptions, signal: AbortSignal): Promise<void> {
  const startedAt = Date.now();
  const requests = new TracedRequests();
  const directory = new InstanceDirectory();
  function record(now: number): Promise<void> {
    if (ingress.table !== undefined) directory.update(ingress.table, Date.now());
    return inTurns(systemClock, TURN_MS, requests.takeDue(now), (each) => recordSpan(telemetry, each, directory));
  }
  function receive(text: string): void {
    const line = parseLine(text);
    // An earlier daemon may have recorded it.
    if (line === undefined || (line.kind === "request" && line.endTime < startedAt)) return;
    if (!requests.add(line, performance.now())) onDropped();
  }

  let current: { readonly pid: number | undefined; readonly closer: AbortController } | undefined;
  await repeat(signal, systemClock, async () => {
    const pid = ingress.workerPid ?? current?.pid;
    if (current === undefined || current.closer.signal.aborted || current.pid !== pid) {
      const [previous, closer] = [current?.closer, new AbortController()];
      if (previous?.signal.aborted === false) void closeLater(previous, signal);
      current = { pid, closer };
      // It fails while HAProxy is down, or still has a configuration without the socket.
      void readRing(ingress.directory, receive, closer.signal)
        .catch(() => {})
        .finally(() => closer.abort());
    }
    await record(performance.now());
    return POLL_MS;
  });
  current?.closer.abort();
  await record(Infinity);
}

async function closeLater(closer: AbortController, signal: AbortSignal): Promise<void> {
  await delay(OLD_WORKER_MS, signal).catch(() => {});
  closer.abort();
}

/** Reads all lines that the current worker's ring still has, and then the new ones. HAProxy closes an idle connection. */
async function readRing(directory: string, receive: (line: string) => void, signal: AbortSignal): Promise<void> {
  const path = join(directory, SPAN_SOCKET);
  await using handle = Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES ? await open(directory, "r") : undefined;
  // Without a buffer, the socket is read only on demand.
  const options = { signal, readableHighWaterMark: 0 };
  const socket = connect({ path: handle === undefined ? path : `/proc/self/fd/${handle.fd}/${SPAN_SOCKET}`, ...options });
  socket.write(`show events ${RING} -w\n`);
  let rest = "";
  for await (const chunk of socket.setEncoding("latin1")) {
    const lines = `${rest}${chunk}`.split("\n");
    rest = lines.pop()!;
    await inTurns(systemClock, TURN_MS, lines, receive);
    if ((chunk as string).length < BATCH_BYTES) await delay(BATCH_MS, signal);
  }
}
