/** Reads what an instance wrote while it handled a request. It uses the caller's own rights at the agent. */
import type { OutputStream } from "../../core/model/last-output.ts";
import type { FailedRequestView } from "../../frameworks/services/features/requests/views.ts";
import { withDeadline } from "../../util/async/abort.ts";
import { scaled } from "../../util/async/timeout.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import type { Lines } from "../task/log-lines.ts";
import { ALL_OUTPUT, readLines } from "../task/print-logs.ts";
import { type LocatedSource, readPastInstances, reasonOf, SourceLocator } from "./log-sources.ts";

/** Agents know the time of a line only to about a second, and their clocks may differ from that of the ingress. */
const MARGIN_MS = 2_000;
const TIMEOUT_MS = 10_000;
/** For each stream. */
const MAX_READ_BYTES = 8 * 1024 * 1024;
const MAX_SHOWN_LINES = 30;
const MAX_LINE_LENGTH = 1_000;

export interface OutputLine {
  readonly stream: OutputStream;
  /** In Unix milliseconds, to about a second. */
  readonly time: number;
  readonly text: string;
}

export interface OutputExcerpt {
  readonly taskId: string;
  /** The start of the period, in Unix milliseconds. */
  readonly since: number;
  readonly lines: readonly OutputLine[];
  /** The period has further lines. */
  readonly isPartial: boolean;
  /** Why the output could not be read. */
  readonly missing?: string;
}

type Request = Pick<FailedRequestView, "id" | "clientId" | "startTime" | "endTime">;

/** Resolves with undefined if the request's instance is not known. Rejects only if the signal fires. */
export async function outputAround(client: Client, request: FailedRequestView, stop: AbortSignal): Promise<OutputExcerpt | undefined> {
  const { service, instance: { taskId, host = "" } = {} } = request;
  if (service === undefined || taskId === undefined) return undefined;
  const since = Math.floor(request.startTime - MARGIN_MS);
  const without = (missing: string): OutputExcerpt => ({ taskId, since, lines: [], isPartial: false, missing });
  using deadline = withDeadline(stop, scaled(TIMEOUT_MS));
  const { signal } = deadline;
  let located: LocatedSource | undefined;
  try {
    // The masters forget a task that has ended sooner than the framework does.
    const past = await readPastInstances(client, service, since).catch(() => undefined);
    const source = past?.instances.find((each) => each.taskId === taskId) ?? { taskId, host, index: 0 };
    const location = (located = await new SourceLocator(client, signal).locate(source));
    if (location.isHostDown) return without("its host is down");
    const excerpt = (stream: OutputStream): ReturnType<typeof excerptOf> => {
      const selection = { tail: ALL_OUTPUT, sinceMs: since, timestamps: true, follow: false, signal };
      const output = readLines((options) => client.operator.logsAt(location, { ...options, stream, signal }), 0, selection, false);
      return excerptOf(output, stream, request);
    };
    const parts = await Promise.all([excerpt("stdout"), excerpt("stderr")]);
    const lines = parts.flatMap((part) => part.lines).sort((a, b) => a.time - b.time);
    return { taskId, since, lines, isPartial: parts.some(({ isPartial }) => isPartial) };
  } catch (error) {
    stop.throwIfAborted();
    return without(located === undefined ? toMesarchError(error).message : reasonOf(error, located));
  }
}

/** If there is much output, it returns the lines around the last one that names the request, or else around the request's end. */
export async function excerptOf(
  output: AsyncIterable<Lines>,
  stream: OutputStream,
  { id, clientId, endTime }: Request,
): Promise<Pick<OutputExcerpt, "lines" | "isPartial">> {
  const read: OutputLine[] = [];
  let [bytes, writtenByEnd] = [0, 0];
  for await (const { lines, span } of output) {
    if (span === undefined) throw new Error("its agent has recorded no times");
    if (span.earliestMs > endTime + MARGIN_MS || bytes > MAX_READ_BYTES) break;
    for (const line of lines) {
      read.push({ stream, time: span.latestMs, text: Buffer.from(line, "latin1").toString() });
      bytes += line.length + 1;
    }
    if (span.earliestMs <= endTime) writtenByEnd = read.length;
  }
  const named = read.findLastIndex(({ text }) => text.includes(id) || (clientId !== undefined && text.includes(clientId)));
  const centre = named >= 0 ? named : writtenByEnd;
  const start = Math.max(0, Math.min(centre - MAX_SHOWN_LINES / 2, read.length - MAX_SHOWN_LINES));
  const lines = read.slice(start, start + MAX_SHOWN_LINES).map((line) => ({ ...line, text: line.text.slice(0, MAX_LINE_LENGTH).toWellFormed() }));
  return { lines, isPartial: lines.length < read.length };
}
