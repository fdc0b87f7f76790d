/** Follows a log across failures of masters and agents, by asking again from the last offset. */
import { ApiError } from "../../data/api-error.ts";
import type { LogText } from "./log-text.ts";
import { fromBase64, taskRecords } from "./task-api.ts";
import { backoffMs } from "../../../util/base/backoff.ts";

export type LogState =
  | { readonly kind: "connecting" | "live" | "ended" }
  /** `retrying` continues by itself, and `failed` does not. */
  | { readonly kind: "retrying" | "failed"; readonly error: Error };

export interface FollowOptions {
  readonly launchId: string;
  readonly stream: "stdout" | "stderr";
  readonly text: LogText;
  /** The agent of a task that is starting may not know it yet. */
  readonly hasTaskEnded: () => boolean;
  readonly onChange: (state: LogState) => void;
  readonly signal: AbortSignal;
}

const TAIL_BYTES = 256 * 1024;
/** A task that writes more than this within a second is sampled: the reader pauses, and continues at the log's end. */
const FLOOD_BYTES = 2 * 1024 * 1024;
const SECOND_MS = 1_000;
const RETRY_MS = 250;
const RETRY_MAX_MS = 5_000;

/** Resolves when the log has ended or cannot be read, or when the signal aborts. */
export async function followLog({ launchId, stream, text, hasTaskEnded, onChange, signal }: FollowOptions): Promise<void> {
  let [failures, isFlooded] = [0, false];
  while (!signal.aborted) {
    const offset = isFlooded ? -TAIL_BYTES : (text.position ?? -TAIL_BYTES);
    let [since, bytes] = [performance.now(), 0];
    isFlooded = false;
    try {
      for await (const record of taskRecords({ launchId, operation: "log", stream, offset, follow: true }, signal)) {
        if (record.type === "end") {
          text.flush();
          return onChange({ kind: "ended" });
        }
        if (record.type === "log") {
          const data = fromBase64(record.data);
          text.append(data, record.offset, record.rotated);
          if (performance.now() - since > SECOND_MS) [since, bytes] = [performance.now(), 0];
          isFlooded = (bytes += data.length) > FLOOD_BYTES;
          failures = 0;
        }
        onChange({ kind: "live" });
        if (isFlooded) break;
      }
    } catch (thrown) {
      if (signal.aborted) return;
      const error = thrown as Error;
      const isFinal = error instanceof ApiError && (error.kind === "not-found" || error.kind === "forbidden") && hasTaskEnded();
      onChange({ kind: isFinal ? "failed" : "retrying", error });
      if (isFinal) return;
    }
    await new Promise((resolve) => setTimeout(resolve, isFlooded ? SECOND_MS : backoffMs(failures++, RETRY_MS, RETRY_MAX_MS)));
  }
}
