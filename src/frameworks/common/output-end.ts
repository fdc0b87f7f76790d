/** Reads the end of one output stream of a task. */
import { LAST_OUTPUT_BYTES, type OutputStream } from "../../core/model/last-output.ts";
import type { OperatorClient } from "../../sdk/index.ts";
import { scaled } from "../../util/async/timeout.ts";

export type LogSource = Pick<OperatorClient, "logs">;

/** The output only adds to a report, so an agent that is down must not delay it for long. */
const TIMEOUT_MS = 3_000;

/** Never rejects. */
export async function readOutputEnd(operator: LogSource, taskId: string, stream: OutputStream): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const { data } of operator.logs(taskId, { stream, offset: -LAST_OUTPUT_BYTES, timeoutMs: scaled(TIMEOUT_MS) })) {
      parts.push(data);
      bytes += data.length;
      if (bytes >= LAST_OUTPUT_BYTES) break;
    }
  } catch {
    // `mesarch task logs` reports why the output cannot be read.
  }
  return Buffer.concat(parts).toString();
}
