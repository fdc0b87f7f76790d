/**
 * Follows the ring of each HAProxy worker, and records the spans and the failures of its lines.
 *
 * A ring could also connect to the daemon. But HAProxy 2.6 then uses a whole core while the daemon is down, and a worker closes that
 * connection at a reload, before its last requests have ended.
 */
import { open } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import type { RoutingTable } from "../../frameworks/routing/table.ts";
import { delay, repeat } from "../../util/async/abort.ts";
import { systemClock } from "../../util/async/clock.ts";
import { inTurns, runInTurns } from "../../util/async/in-turns.ts";
import { type RecorderOptions, RequestRecorder } from "../failures/request-recorder.ts";
import { MAX_SOCKET_PATH_BYTES } from "../haproxy/control.ts";
import { RING, SPAN_SOCKET } from "../haproxy/request-rules.ts";
import { isDropNotice, parseLine } from "./lines.ts";

const POLL_MS = 200;
const TURN_MS = 5;
/** After a read of fewer bytes, the next one waits. Otherwise each line would wake the daemon. */
const BATCH_BYTES = 16 * 1024;
const BATCH_MS = 100;
/** A connection keeps its worker alive, so that of an old worker is closed after this time. */
const OLD_WORKER_MS = 10_000;
const NEWLINE = 10;

export interface SpanOptions extends RecorderOptions {
  readonly ingress: { readonly directory: string; readonly workerPid: number | undefined; readonly table: RoutingTable | undefined };
}

/** One connection to a worker's ring. */
interface Reader {
  readonly pid: number | undefined;
  readonly closer: AbortController;
  /** The latest end of a request that has been read from this worker, in Unix milliseconds. */
  readUntil: number;
}

/** Resolves after the signal has fired, and the waiting spans have been recorded. */
export async function followSpans({ ingress, ...options }: SpanOptions, signal: AbortSignal): Promise<void> {
  // An earlier daemon may have recorded the lines up to here.
  const startedAt = Date.now();
  const recorder = new RequestRecorder(options);
  function updateTable(): void {
    if (ingress.table !== undefined) recorder.setTable(ingress.table, Date.now());
  }
  function finish(now: number): Promise<void> {
    updateTable();
    return runInTurns(systemClock, TURN_MS, recorder.finishDue(now));
  }
  /** Each connection begins with all lines that the ring still has. */
  function read(reader: Reader): Promise<void> {
    // The clock may have been set back.
    const skipUntil = Math.min(reader.readUntil, Date.now());
    let isRepeating = true;
    return readRing(ingress.directory, reader.closer.signal, (text) => {
      const line = parseLine(text);
      if (line === undefined) return !isRepeating && isDropNotice(text) ? options.failures.noteGap(Date.now()) : undefined;
      if (line.kind === "request") {
        if (line.endTime <= skipUntil) return;
        isRepeating = false;
        reader.readUntil = Math.max(reader.readUntil, line.endTime);
      }
      updateTable();
      recorder.add(line, performance.now());
    });
  }

  let current: Reader | undefined;
  await repeat(signal, systemClock, async () => {
    const pid = ingress.workerPid ?? current?.pid;
    if (current === undefined || current.closer.signal.aborted || current.pid !== pid) {
      const [previous, closer] = [current, new AbortController()];
      if (previous?.closer.signal.aborted === false) void closeLater(previous.closer, signal);
      current = { pid, closer, readUntil: previous !== undefined && previous.pid === pid ? previous.readUntil : startedAt };
      // It fails while HAProxy is down, or still has a configuration without the socket.
      void read(current)
        .catch(() => {})
        .finally(() => closer.abort());
    }
    await finish(performance.now());
    return POLL_MS;
  });
  current?.closer.abort();
  await finish(Infinity);
}

async function closeLater(closer: AbortController, signal: AbortSignal): Promise<void> {
  await delay(OLD_WORKER_MS, signal).catch(() => {});
  closer.abort();
}

/** Reads all lines that the current worker's ring still has, and then the new ones. HAProxy closes an idle connection. */
async function readRing(directory: string, signal: AbortSignal, receive: (line: string) => void): Promise<void> {
  const path = join(directory, SPAN_SOCKET);
  await using handle = Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES ? await open(directory, "r") : undefined;
  // Without a buffer, the socket is read only on demand.
  const options = { signal, readableHighWaterMark: 0 };
  const socket = connect({ path: handle === undefined ? path : `/proc/self/fd/${handle.fd}/${SPAN_SOCKET}`, ...options });
  socket.write(`show events ${RING} -w\n`);
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    rest = bytes.subarray(end);
    await inTurns(systemClock, TURN_MS, linesOf(bytes.subarray(0, end)), receive);
    if (chunk.length < BATCH_BYTES) await delay(BATCH_MS, signal);
  }
}

/** Each line is decoded by itself. As a slice of one long string, a single record would keep the whole chunk in memory. */
function* linesOf(bytes: Buffer): Generator<string> {
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf(NEWLINE, start);
    yield bytes.toString("latin1", start, end);
    start = end + 1;
  }
}
